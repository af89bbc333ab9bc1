// Keeps a page fresh: fetches it again when its server says that something has changed, or every few seconds where there is
// no such word, and shows what is different. Stands still while nobody looks, text is selected or a field is filled in.
// Focus, positions, and what is folded out stay as they were. Moments are shown in the zone of the reader.
// Tables can be put in another order, and are cards where there is little room. Graphs can be zoomed.
const POLL_MS = 2000;
const POLL_INSTEAD_MS = 4000;
const LOST = "The server does not answer. This page may be out of date.";
const SIGNED_OUT = "The sign-in has ended, and this page is out of date. Load it again to sign in.";
const REACHABLE = "main a, main button, main input, main summary, main [tabindex]";
const SCROLLING = "main .scroll, main pre";

const all = (selector, root = document) => [...root.querySelectorAll(selector)];
// "off", the name of a stream of events, or nothing: then the page is asked for again and again.
const live = document.querySelector("main")?.dataset.live ?? "";
// Beside this script, which may be below a path of a proxy.
const eventsUrl = new URL(live, document.currentScript.src);
const hasEvents = live !== "" && live !== "off";

const zone = new Intl.DateTimeFormat(undefined, { timeZoneName: "short" })
  .formatToParts(new Date())
  .find(part => part.type === "timeZoneName")?.value ?? "";
const two = number => String(number).padStart(2, "0");

function localise(root) {
  for (const time of all("time[datetime]", root)) {
    const at = new Date(time.getAttribute("datetime"));
    if (isNaN(at)) continue;
    time.title = `${time.textContent} UTC`;
    const day = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
    time.textContent = `${day} ${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
  }
  for (const name of all(".zone", root)) name.textContent = zone;
}

const UNITS = {
  ms: 0.001, s: 1, min: 60, h: 3600, d: 86400, B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40,
};
// Columns that the reader has chosen, by table: their place, and whether the largest comes first.
const orders = new Map();
const nameOf = part => `${part.closest("section")?.id} ${part.closest(".scroll")?.getAttribute("aria-label")}`;

// By what a cell is compared: a moment with what else is there, a figure with its units, or words.
function rank(cell) {
  const moment = cell?.querySelector("time[datetime]")?.getAttribute("datetime");
  // Runs of the same second are in the order of their ids.
  if (moment) return `${moment} ${cell.textContent}`;
  const text = (cell?.firstChild?.textContent ?? "").trim();
  if (!cell?.classList.contains("n")) return text;
  // Values of an answer: an id has more digits than a double, and a double may have an exponent or be no number.
  if (/^-?\d+$/.test(text)) return BigInt(text);
  if (text === "NaN") return Infinity;
  if (text !== "" && !isNaN(text)) return Number(text);
  const parts = [...text.replaceAll(",", "").matchAll(/(-?\d+(?:\.\d+)?)\s*([A-Za-z]*)/g)];
  return parts.reduce((sum, [, figure, unit]) => sum + figure * (UNITS[unit] ?? 1), parts.length === 0 ? -Infinity : 0);
}

function compare(one, other) {
  if (typeof one === "string" || typeof other === "string") {
    return String(one).localeCompare(String(other), undefined, { numeric: true });
  }
  return Number(one > other) - Number(one < other);
}

function sort(table, column, isDescending) {
  const rows = [...table.tBodies[0].rows].map(row => [rank(row.cells[column]), row]);
  rows.sort(([one], [other]) => (isDescending ? compare(other, one) : compare(one, other)));
  table.tBodies[0].append(...rows.map(([, row]) => row));
  for (const head of table.tHead.rows[0].cells) head.removeAttribute("aria-sort");
  table.tHead.rows[0].cells[column]?.setAttribute("aria-sort", isDescending ? "descending" : "ascending");
}

// Gives column heads a button, and cells the name of their column. As cards, tables would not be tables to a screen reader.
function arrange(root) {
  for (const table of all(".scroll > table", root)) {
    const heads = [...(table.tHead?.rows[0]?.cells ?? [])];
    const rows = [...(table.tBodies[0]?.rows ?? [])];
    if (heads.length === 0 || table.querySelector(".tree")) continue;
    // Rows of data have no names, and are easier to compare as a table that scrolls.
    table.classList.toggle("cards", rows[0]?.cells[0]?.tagName === "TH");
    table.setAttribute("role", "table");
    for (const row of rows) {
      row.setAttribute("role", "row");
      [...row.cells].forEach((cell, column) => {
        cell.setAttribute("role", cell.tagName === "TH" ? "rowheader" : "cell");
        cell.classList.toggle("none", cell.textContent === "–");
        cell.dataset.column = heads[column]?.textContent ?? "";
      });
    }
    if (rows.length < 2) continue;
    for (const head of heads) {
      const title = head.firstChild;
      if (title?.nodeType !== Node.TEXT_NODE) continue;
      const button = document.createElement("button");
      button.type = "button";
      button.className = "order";
      title.replaceWith(button);
      button.append(title);
    }
    const order = orders.get(nameOf(table));
    if (order) sort(table, ...order);
  }
}

// Smaller graphs need no zoom.
const FEWEST_BOXES = 5;
const [LEAST_ZOOM, MOST_ZOOM, ZOOM_STEP] = [0.05, 2, 1.25];
const ZOOM_BUTTONS = [["out", "−", "Zoom out"], ["in", "+", "Zoom in"], ["fit", "Fit", "Fit to the width"]];
// Factors that the reader has chosen, by graph.
const zooms = new Map();

function scale(graph, factor) {
  const [, , width, height] = graph.getAttribute("viewBox").split(" ");
  graph.setAttribute("width", Math.floor(width * factor));
  graph.setAttribute("height", Math.floor(height * factor));
}

function offerZoom(root) {
  for (const graph of all(".scroll > .graph", root).filter(graph => all(".box", graph).length >= FEWEST_BOXES)) {
    const buttons = Object.assign(document.createElement("div"), { className: "zoom" });
    for (const [value, textContent, label] of ZOOM_BUTTONS) {
      const button = Object.assign(document.createElement("button"), { type: "button", value, textContent });
      button.setAttribute("aria-label", label);
      buttons.append(button);
    }
    graph.parentElement.before(buttons);
    if (zooms.has(nameOf(graph))) scale(graph, zooms.get(nameOf(graph)));
  }
}

function zoom(button) {
  const place = button.parentElement.nextElementSibling;
  const graph = place.firstElementChild;
  const before = zooms.get(nameOf(graph)) ?? 1;
  const fitting = Math.min(1, place.clientWidth / graph.viewBox.baseVal.width);
  const wanted = { out: before / ZOOM_STEP, in: before * ZOOM_STEP, fit: fitting }[button.value];
  const factor = Math.min(MOST_ZOOM, Math.max(LEAST_ZOOM, wanted));
  zooms.set(nameOf(graph), factor);
  scale(graph, factor);
}

function say(text) {
  const silent = document.getElementById("silent");
  if (silent && silent.textContent !== text) silent.textContent = text;
  if (silent) silent.hidden = text === "";
}

// What an element is to its reader, whatever has come or gone before it: its part of the page, its row, and where it leads.
function identity(element) {
  const row = element.closest("tr")?.querySelector("a")?.getAttribute("href");
  const own = element.getAttribute("href") ?? element.getAttribute("aria-label") ?? element.getAttribute("name");
  return [element.closest("section")?.id, row, element.tagName, own].join(" ");
}

// Elements by what they are; those that are the same by their order.
function known(selector, root = document) {
  const found = new Map();
  const times = new Map();
  for (const element of all(selector, root)) {
    const name = identity(element);
    times.set(name, (times.get(name) ?? 0) + 1);
    found.set(`${name} ${times.get(name)}`, element);
  }
  return found;
}

// The sections that were fetched for each embedded page, by its address. They are fetched once: each may be a query.
const embedded = new Map();

function embed(root) {
  for (const place of all(".embedded", root)) {
    const sections = embedded.get(place.dataset.source);
    if (!sections) continue;
    const copy = document.createElement("div");
    copy.append(...sections.map(section => section.cloneNode(true)));
    for (const section of all("[id]", copy)) root.getElementById(section.id)?.remove();
    // A page that was fetched again is prepared as a whole.
    if (root === document) [localise, arrange].forEach(prepare => prepare(copy));
    place.replaceChildren(...copy.children);
  }
}

async function fetchEmbedded({ dataset: { source } }) {
  try {
    const page = new DOMParser().parseFromString(await (await fetch(source)).text(), "text/html");
    if (page.querySelector("main") === null) return;
    embedded.set(source, all("main > section", page));
    embed(document);
    document.getElementById(location.hash.slice(1))?.scrollIntoView();
  } catch {
    // Its link stays.
  }
}

function show(fresh) {
  embed(fresh);
  localise(fresh);
  arrange(fresh);
  offerZoom(fresh);
  const folded = known("main details");
  for (const [name, next] of known("main details", fresh)) next.open = folded.get(name)?.open ?? next.open;
  const focused = [...known(REACHABLE)].find(([, element]) => element === document.activeElement)?.[0];
  const scrolled = [...known(SCROLLING)].map(([name, place]) => [name, place.scrollLeft, place.scrollTop]);
  const [left, top] = [scrollX, scrollY];
  let isNew = false;
  for (const part of ["main", "header .at"]) {
    const old = document.querySelector(part);
    const next = fresh.querySelector(part);
    if (old && next && old.outerHTML !== next.outerHTML) {
      old.replaceWith(next);
      isNew = true;
    }
  }
  if (!isNew) return;
  const places = known(SCROLLING);
  for (const [name, toLeft, toTop] of scrolled) places.get(name)?.scrollTo(toLeft, toTop);
  scrollTo(left, top);
  const again = known(REACHABLE).get(focused);
  if (again && again !== document.activeElement) again.focus({ preventScroll: true });
}

const isEdited = () => all("main .params input").some(field => field.value !== field.defaultValue);
const isBusy = () =>
  document.hidden || String(getSelection()) !== "" || isEdited() ||
  (document.activeElement?.matches("main input, main select") ?? false);

let isFetching = false;
let isWanted = false;

async function refresh() {
  isWanted = true;
  if (isFetching || isBusy()) return;
  isFetching = true;
  isWanted = false;
  try {
    const answer = await fetch(location.href, { signal: AbortSignal.timeout(10000) });
    const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
    const isPage = fresh.querySelector("main") !== null;
    if (isPage && !isBusy()) show(fresh);
    const trouble = answer.status === 401 ? SIGNED_OUT : LOST;
    say(isPage ? "" : trouble);
  } catch {
    say(LOST);
  }
  isFetching = false;
}

let stream;
const isListening = () => stream?.readyState === EventSource.OPEN;

// Only pages that are looked at hold a connection: browsers have few for one address.
function listen() {
  stream?.close();
  stream = undefined;
  if (document.hidden || !hasEvents) return;
  stream = new EventSource(eventsUrl);
  stream.addEventListener("change", refresh);
}

function look() {
  if (!isListening() || isWanted) refresh();
  if (stream?.readyState === EventSource.CLOSED) listen();
  setTimeout(look, hasEvents ? POLL_INSTEAD_MS : POLL_MS);
}

localise(document);
arrange(document);
offerZoom(document);
all(".embedded").forEach(fetchEmbedded);
if (live !== "off") {
  listen();
  setTimeout(look, POLL_MS);
  document.addEventListener("visibilitychange", () => {
    listen();
    if (!document.hidden) refresh();
  });
}

document.addEventListener("click", ({ target }) => {
  if (target.matches(".zoom button")) zoom(target);
  const head = target.closest(".order")?.closest("th");
  if (!head) return;
  const table = head.closest("table");
  const order = head.getAttribute("aria-sort");
  // Of figures, the largest are looked for first.
  const isDescending = order === null ? head.classList.contains("n") : order === "ascending";
  orders.set(nameOf(table), [head.cellIndex, isDescending]);
  sort(table, head.cellIndex, isDescending);
});

document.addEventListener("keydown", event => {
  const field = document.querySelector(".find input");
  if (event.key !== "/" || !field || event.ctrlKey || event.metaKey || event.target.matches("input, select, textarea")) return;
  event.preventDefault();
  field.focus();
});

// Days are those of the reader. Clocks may have been changed between the beginning of the first and the end of the last one.
function sendZones({ elements }) {
  for (const [name, daysLater] of [["from", 0], ["until", 1]]) {
    const field = elements[`${name}_zone`];
    if (!field) continue;
    const midnight = new Date(`${elements[name].value}T00:00`);
    midnight.setDate(midnight.getDate() + daysLater);
    field.value = isNaN(midnight) ? "" : -Math.round(midnight.getTimezoneOffset());
  }
}

document.addEventListener("submit", event => {
  sendZones(event.target);
  const question = event.target.dataset.confirm;
  if (question && !confirm(question)) event.preventDefault();
});

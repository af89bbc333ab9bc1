// The SQL page: runs the statement of the form without leaving the page, and shows its answer as it arrives.
import { Catalog } from "./editor-catalog.js";
import { Chart } from "./editor-chart.js";
import { address, button, count, html } from "./editor-dom.js";
import { Field } from "./editor-field.js";
import { Grid } from "./editor-grid.js";
import { Library, linked, linkTo } from "./editor-library.js";

const VIEWS = { table: "Table", bar: "Bars", line: "Line", scatter: "Scatter" };

const page = document.getElementById("editor");
const form = document.getElementById("ask");
const controls = form.elements;
const catalog = new Catalog(controls, text => field.insert(text));
const field = new Field(controls.sql, controls.dialect, (...asked) => catalog.completions(...asked));
const library = new Library(page.dataset.user, open);
const answer = document.getElementById("answer") ?? html("section", { id: "answer", hidden: true });
const status = html("span", { role: "status", class: "soft" });
// Says to screen readers what the heading of the answer shows.
const announcement = html("span", { role: "status", class: "skip" });
const name = html("input", { type: "text", placeholder: "Name", "aria-label": "Name of the query" });
const cancel = button("Cancel", () => running?.abort(), { class: "danger", hidden: true });
// Ends the statement that runs.
let running;

const current = () => ({ sql: controls.sql.value, dialect: controls.dialect.value, branch: controls.branch.value });
const elapsed = began => {
  const ms = performance.now() - began;
  return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`;
};

// A command tag, such as `INSERT 0 6`. That of CREATE TABLE AS is `SELECT`.
function inWords(tag) {
  const [, command, rows] = tag.match(/^(.+?)(?: 0)? (\d+)$/) ?? [];
  if (rows === undefined) return `Done: ${tag}`;
  const verb = { INSERT: "inserted", UPDATE: "updated", DELETE: "deleted", MERGE: "merged" }[command] ?? "written";
  return `${count(Number(rows))} ${rows === "1" ? "row" : "rows"} ${verb}`;
}

// It is not run. A branch that is gone stays chosen, so that the statement does not reach production in its place.
function open(query) {
  const before = current();
  if (![...controls.branch.options].some(({ value }) => value === query.branch)) controls.branch.append(html("option", { value: query.branch }, query.branch));
  controls.branch.value = query.branch;
  controls.dialect.value = query.dialect === "spark" ? "spark" : "postgres";
  name.value = query.name ?? "";
  field.insert(query.sql, 0, controls.sql.value.length);
  if (before.branch !== query.branch || before.dialect !== query.dialect) catalog.load();
}

function save() {
  if (name.value.trim() === "") {
    status.textContent = "Give the query a name.";
    return name.focus();
  }
  const isSaved = library.save({ ...current(), name: name.value.trim() });
  status.textContent = isSaved ? "Saved in this browser." : "This browser does not store it: keep its link.";
}

async function copyLink() {
  history.replaceState(null, "", linkTo({ ...current(), name: name.value.trim() }));
  const isCopied = await navigator.clipboard?.writeText(location.href).then(() => true, () => false);
  status.textContent = isCopied ? "The link is copied." : "The link is in the address bar.";
}

// The lines of an answer. One that is a page says why the request was refused.
async function* messages(response) {
  if (!response.headers.get("content-type")?.includes("ndjson")) {
    const text = await response.text();
    const refusal = new DOMParser().parseFromString(text, "text/html").querySelector("main > section")?.firstChild?.textContent;
    throw new Error(response.status === 401 ? "The sign-in has ended: load the page again." : refusal ?? text);
  }
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", part; !(part = await reader.read()).done; ) {
    const lines = part.value.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop();
    yield* lines.map(line => JSON.parse(line));
  }
}

function showRows(grid, heading) {
  if (grid.columns.length < 2 || !grid.columns.some(column => column.is_number)) return answer.replaceChildren(heading, grid.element);
  const chart = new Chart(grid);
  const choose = (view, chosen) => {
    for (const other of views) other.setAttribute("aria-pressed", other === chosen);
    [grid.element.hidden, chart.element.hidden] = [view !== "table", view === "table"];
    if (view === "table") grid.redraw();
    else chart.draw(view);
  };
  const views = Object.entries(VIEWS).map(([view, label]) => button(label, ({ target }) => choose(view, target), { "aria-pressed": String(view === "table") }));
  answer.replaceChildren(html("div", { class: "title" }, heading, html("div", { class: "views" }, views)), grid.element, chart.element);
  return chart;
}

// `place` counts the characters of the text that was sent, which began at `start` of the field.
function showFailure({ message, hint, place }, sent, start) {
  const parts = [html("pre", {}, hint ? `${message}\n${hint}` : message)];
  if (place && controls.sql.value.startsWith(sent, start)) {
    const index = start + [...sent].slice(0, place - 1).join("").length;
    const lines = controls.sql.value.slice(0, index).split("\n");
    const go = () => {
      controls.sql.focus();
      controls.sql.setSelectionRange(index, index);
    };
    field.showError(index);
    parts.push(button(`Line ${lines.length}, column ${lines.at(-1).length + 1}`, go, { class: "name select" }));
  }
  return html("div", { class: "failure", role: "alert" }, parts);
}

// Runs the selected text, or else all of it. Rows of an answer that has failed are not left on the page.
async function run() {
  if (running) return;
  const { value, selectionStart, selectionEnd } = controls.sql;
  const [start, sql] = selectionStart < selectionEnd ? [selectionStart, value.slice(selectionStart, selectionEnd)] : [0, value];
  const [query, began, title, remark] = [{ ...current(), sql }, performance.now(), html("span", {}, "Running"), html("small")];
  const heading = html("h2", {}, title, remark);
  const finish = (words, ...parts) => {
    title.textContent = words;
    answer.replaceChildren(heading, ...parts);
  };
  let [grid, chart, end] = [];
  const tick = () => {
    const rows = grid && `${end?.is_cut ? "the first " : ""}${count(grid.rows.length)}${end ? "" : " so far"}`;
    remark.textContent = [rows, elapsed(began), sql !== value && "of the selected text"].filter(Boolean).join(" · ");
  };
  const clock = setInterval(tick, 100);
  [running, cancel.hidden, answer.hidden, status.textContent] = [new AbortController(), false, false, ""];
  field.close();
  field.showError(undefined);
  library.remember(query);
  answer.replaceChildren(heading);
  try {
    const body = new URLSearchParams({ ...query, csrf: controls.csrf.value });
    for await (const message of messages(await fetch(address("sql/run"), { method: "POST", body, signal: running.signal }))) {
      if (message.columns) chart = showRows((grid = new Grid(message.columns)), heading);
      if (message.rows) grid.add(message.rows);
      if (message.failure || message.done || "is_cut" in message) end = message;
    }
    if (!end) throw new Error("The answer has broken off.");
    if (end.failure) finish("Failed", showFailure(end.failure, sql, start));
    else if (end.done) finish(inWords(end.done));
    else title.textContent = "Rows";
    chart?.draw();
  } catch (error) {
    const words = error instanceof TypeError ? "The server does not answer. A change may have been committed." : error.message;
    if (running.signal.aborted) finish("Cancelled", html("p", { class: "empty" }, "What was committed before stays."));
    else finish("Failed", showFailure({ message: words }));
  }
  if (!grid?.element.isConnected) grid = undefined;
  clearInterval(clock);
  tick();
  announcement.textContent = `${title.textContent}: ${remark.textContent}`;
  if (document.activeElement === cancel) controls.sql.focus();
  [running, cancel.hidden] = [undefined, true];
  if (!grid) catalog.load();
}

form.addEventListener("submit", event => {
  if (event.submitter?.hasAttribute("formaction")) return;
  event.preventDefault();
  run();
});
form.addEventListener("keydown", event => {
  if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey || event.target === name)) return;
  event.preventDefault();
  if (event.target === name) save();
  else form.requestSubmit();
});
for (const choice of [controls.dialect, controls.branch]) {
  choice.addEventListener("change", () => {
    field.draw();
    catalog.load();
  });
}
addEventListener("hashchange", () => linked() && open(linked()));

document.getElementById("limit").remove();
controls.run.append(html("kbd", { "aria-hidden": "true" }, "Ctrl ↵"));
controls.run.setAttribute("aria-keyshortcuts", "Control+Enter");
controls.run.after(cancel);
form.append(html("div", { class: "tools" }, name, button("Save", save), button("Copy link", copyLink), status, announcement));
page.querySelector(".work").append(answer);
page.append(html("aside", { "aria-label": "Tables and queries" }, catalog.section, library.saved, library.history));
if (linked()) open(linked());
catalog.load();

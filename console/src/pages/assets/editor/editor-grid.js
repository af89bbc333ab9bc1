// A table of which only the rows in sight are elements. All rows have one height, and empty rows stand for the others.
import { button, cut, html, visible } from "./editor-dom.js";

// As editor.css has it.
const ROW_HEIGHT = 28;
const SPARE_ROWS = 40;
const MAX_LETTERS = 500;
const [LETTER_WIDTH, PADDING, MIN_LETTERS, MAX_WIDE_LETTERS] = [8, 28, 6, 48];
const byLetters = new Intl.Collator(undefined, { numeric: true }).compare;

// An id has more digits than a double, and a double may have an exponent or be no number.
function rank(text) {
  if (/^-?\d+$/.test(text)) return BigInt(text);
  return text === "NaN" ? Infinity : Number(text.replace(/^(-?)inf$/i, "$1Infinity"));
}

export class Grid {
  rows = [];
  #first;

  constructor(columns) {
    this.columns = columns;
    const head = ({ name, data_type, is_number }, index) =>
      html("th", { scope: "col", class: is_number && "n" }, button(visible(name) || "(no name)", () => this.#sort(index), { class: "sort" }),
        html("small", {}, data_type));
    this.heads = columns.map(head);
    this.widths = html("colgroup");
    this.body = html("tbody");
    this.table = html("table", {}, this.widths, html("thead", {}, html("tr", {}, this.heads)), this.body);
    const region = { class: "scroll results", role: "region", "aria-label": "Rows", tabindex: 0, onscroll: () => this.#draw() };
    this.element = html("div", region, this.table);
    this.#fitWidths();
  }

  add(rows) {
    const isFirst = this.rows.length === 0;
    for (const row of rows) this.rows.push(row);
    if (isFirst) this.#fitWidths();
    this.table.setAttribute("aria-rowcount", this.rows.length + 1);
    // Later rows are in no order.
    for (const head of this.heads) head.removeAttribute("aria-sort");
    this.redraw();
  }

  redraw() {
    this.#first = undefined;
    this.#draw();
  }

  // The last column takes what is left.
  #fitWidths() {
    const step = Math.ceil(this.rows.length / 500);
    const sample = this.rows.filter((_, index) => index % step === 0);
    const width = ({ name, data_type }, index) => {
      const letters = Math.max(MIN_LETTERS, name.length + 2, data_type.length, ...sample.map(row => row[index]?.length ?? 0));
      return html("col", { width: PADDING + LETTER_WIDTH * Math.min(letters, MAX_WIDE_LETTERS) });
    };
    this.widths.replaceChildren(...this.columns.map(width));
    this.table.setAttribute("width", [...this.widths.children].reduce((sum, column) => sum + Number(column.width), 0));
  }

  #draw() {
    const top = Math.floor(this.element.scrollTop / ROW_HEIGHT / 10) * 10;
    const first = Math.max(0, Math.min(top, this.rows.length) - SPARE_ROWS);
    if (first === this.#first) return;
    this.#first = first;
    const shown = this.rows.slice(first, first + 3 * SPARE_ROWS);
    const gap = rows => rows > 0 ? [html("tr", { "aria-hidden": "true", class: "gap" }, html("td", { height: rows * ROW_HEIGHT }))] : [];
    const row = (values, index) => html("tr", { "aria-rowindex": first + index + 2 }, values.map((value, column) => this.#cell(value, column)));
    this.body.replaceChildren(...gap(first), ...shown.map(row), ...gap(this.rows.length - first - shown.length));
  }

  #cell(value, column) {
    const kind = this.columns[column].is_number && "n";
    if (value === null) return html("td", { class: kind }, html("span", { class: "soft" }, "NULL"));
    const text = visible(cut(value, MAX_LETTERS));
    return html("td", { class: kind, title: value.length > MIN_LETTERS && text }, text.replace(/\r\n|[\r\n]/g, "↵"));
  }

  // Of figures, the largest are looked for first. NULL comes last.
  #sort(column) {
    const [order, isNumber] = [this.heads[column].getAttribute("aria-sort"), this.columns[column].is_number];
    const sign = (order === null ? isNumber : order === "ascending") ? -1 : 1;
    const compare = isNumber ? (one, other) => Number(one > other) - Number(one < other) : byLetters;
    const keyed = this.rows.map(row => [isNumber && row[column] !== null ? rank(row[column]) : row[column], row]);
    keyed.sort(([one], [other]) => (one === null || other === null ? Number(one === null) - Number(other === null) : sign * compare(one, other)));
    this.rows = keyed.map(([, row]) => row);
    for (const head of this.heads) head.removeAttribute("aria-sort");
    this.heads[column].setAttribute("aria-sort", sign < 0 ? "descending" : "ascending");
    this.redraw();
  }
}

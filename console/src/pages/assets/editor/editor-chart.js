// Two columns of an answer as bars, a line or points. Whatever is left out is said below the chart.
import { count, cut, html, svg, visible } from "./editor-dom.js";

const [HEIGHT, TOP, BOTTOM, LEFT, RIGHT] = [320, 14, 46, 64, 18];
const MAX_BARS = 100;
const LETTER_WIDTH = 7;
const DAY_MS = 86_400_000;
const TIME = /^\d{4}-\d\d-\d\d/;
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 6 }).format;

// Times are drawn as they are written, whatever their zone.
const timestamp = text => Date.parse(`${text.slice(0, 10)}T${text.slice(11).match(/^[\d:.]+/)?.[0] ?? "00:00"}Z`);
// The difference of two larger values may be infinite.
const isDrawable = value => Math.abs(value) < 1e300;
const extent = values => values.reduce(([least, most], value) => [Math.min(least, value), Math.max(most, value)], [Infinity, -Infinity]);
const scale = ([least, most], from, to) => value => from + ((to - from) * (value - least)) / (most - least || 1);

// Round numbers around the extent, about so many.
function ticks([least, most], wanted) {
  const rough = (most - least || Math.abs(most) || 1) / wanted;
  const step = [1, 2, 5, 10].map(factor => factor * 10 ** Math.floor(Math.log10(rough))).find(step => step >= rough);
  const first = Math.floor(least / step);
  return Array.from({ length: Math.max(1, Math.ceil(most / step) - first) + 1 }, (_, index) => (first + index) * step);
}

export class Chart {
  constructor(grid) {
    this.grid = grid;
    const option = ({ name }, index) => html("option", { value: index }, visible(name));
    const figures = grid.columns.map(option).filter((_, index) => grid.columns[index].is_number);
    this.x = html("select", { onchange: () => this.draw() }, grid.columns.map(option));
    this.y = html("select", { onchange: () => this.draw() }, figures);
    this.y.selectedIndex = figures.length - 1;
    this.picture = html("figure");
    const tools = html("div", { class: "tools" }, html("label", {}, "Chart of ", this.y), html("label", {}, "by ", this.x));
    this.element = html("div", { class: "chart", hidden: true }, tools, this.picture);
    new ResizeObserver(() => this.picture.clientWidth !== this.width && requestAnimationFrame(() => this.draw())).observe(this.picture);
  }

  // `kind` is bar, line or scatter.
  draw(kind = this.kind) {
    Object.assign(this, { kind, width: this.picture.clientWidth });
    if (this.element.hidden || this.width === 0) return;
    const { points, axis } = this.#points();
    const [xName, yName] = [this.x, this.y].map(choice => choice.selectedOptions[0].text);
    const left = this.grid.rows.length - points.length;
    const why = kind === "bar" && points.length === MAX_BARS ? `a chart has ${MAX_BARS} bars at most` : "they have no value that can be drawn";
    const remark = html("figcaption", {}, `${yName} by ${xName}.`, left > 0 && ` ${count(left)} rows are left out: ${why}.`);
    if (points.length === 0) return this.picture.replaceChildren(remark);
    const values = points.map(point => point.y);
    const levels = ticks(extent(kind === "bar" ? [0, ...values] : values), 5);
    const y = scale(extent(levels), HEIGHT - BOTTOM, TOP);
    const margin = axis === "names" ? 0.5 : 0;
    const [least, most] = extent(points.map(point => point.x));
    const x = scale([least - margin, most + margin], LEFT, this.width - RIGHT);
    const level = value => [
      svg("path", { class: "grid", d: `M${LEFT} ${y(value)}H${this.width - RIGHT}` }),
      svg("text", { class: "mark last", x: LEFT - 8, y: y(value) + 4 }, compact(value)),
    ];
    const mark = ([value, label]) => {
      const side = x(value) > this.width - 60 && axis !== "names" ? "last" : "";
      return svg("text", { class: `mark ${side}`, x: x(value), y: HEIGHT - BOTTOM + 20 }, label);
    };
    const frame = { width: this.width, height: HEIGHT, role: "img", "aria-label": `${kind} chart of ${yName} by ${xName}` };
    const drawing = svg("svg", frame, levels.flatMap(level), this.#marks(points, axis).map(mark), this.#shapes(points, x, y));
    this.picture.replaceChildren(drawing, remark);
  }

  // Bars stand side by side in the order of the rows, and so does whatever is neither a number nor a time.
  #points() {
    const [xColumn, yColumn] = [Number(this.x.value), Number(this.y.value)];
    let rows = this.grid.rows.filter(row => row[yColumn] !== null && isDrawable(Number(row[yColumn])));
    if (this.kind === "bar") rows = rows.slice(0, MAX_BARS);
    const isTime = /^(date|timestamp)/.test(this.grid.columns[xColumn].data_type);
    const axis = this.kind === "bar" ? "names" : this.grid.columns[xColumn].is_number ? "numbers" : isTime ? "times" : "names";
    const place = { names: (_, index) => index, numbers: text => Number(text ?? NaN), times: text => (TIME.test(text) ? timestamp(text) : NaN) }[axis];
    const point = (row, index) => ({ x: place(row[xColumn], index), y: Number(row[yColumn]), name: row[xColumn] ?? "NULL", value: row[yColumn] });
    return { points: rows.map(point).filter(({ x }) => isDrawable(x)).sort((one, other) => one.x - other.x), axis };
  }

  #marks(points, axis) {
    const [room, least, most] = [this.width - LEFT - RIGHT, points[0].x, points.at(-1).x];
    if (axis === "numbers") {
      return ticks([least, most], Math.max(2, room / 110)).filter(value => least <= value && value <= most).map(value => [value, compact(value)]);
    }
    if (axis === "times") {
      const isByDays = points.every(({ x }) => x % DAY_MS === 0) || most - least > 5 * DAY_MS;
      const [unit, length] = isByDays ? [DAY_MS, 10] : [60_000, 16];
      const step = unit * Math.max(1, Math.ceil((most - least) / Math.max(1, Math.floor(room / 190)) / unit));
      const first = Math.ceil(least / unit) * unit;
      const values = Array.from({ length: Math.floor((most - first) / step) + 1 }, (_, index) => first + step * index);
      return values.map(value => [value, new Date(value).toISOString().slice(0, length).replace("T", " ")]);
    }
    const letters = Math.min(16, Math.max(...points.slice(0, MAX_BARS).map(({ name }) => name.length)));
    const every = Math.ceil((points.length * (letters + 2) * LETTER_WIDTH) / room);
    return points.filter((_, index) => index % every === 0).map(({ x, name }) => [x, visible(cut(name, 16))]);
  }

  #shapes(points, x, y) {
    if (this.kind === "bar") {
      const width = Math.min(90, Math.max(1, 0.76 * (x(1) - x(0))));
      const bar = point => ({ class: "column", x: x(point.x) - width / 2, y: y(Math.max(0, point.y)), width, height: Math.max(1, Math.abs(y(point.y) - y(0))) });
      return points.map(point => svg("rect", bar(point), svg("title", {}, visible(`${cut(point.name, 200)}: ${point.value}`))));
    }
    const pixels = points.map(point => `${Math.round(x(point.x))} ${Math.round(y(point.y))}`);
    if (this.kind === "scatter" || points.length === 1) {
      return [svg("path", { class: "points", d: [...new Set(pixels)].map(pixel => `M${pixel}h0`).join("") })];
    }
    return [svg("path", { class: "curve", d: `M${pixels.filter((pixel, index) => pixel !== pixels[index - 1]).join("L")}` })];
  }
}

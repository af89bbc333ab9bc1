// Saved queries and the history. They stay in this browser, apart for each user. A link has its whole query behind the `#`, which
// no server gets.
import { address, button, cut, html, visible } from "./editor-dom.js";

const MAX_HISTORY = 50;

export const linkTo = ({ sql, dialect, branch, name = "" }) => `${address("sql")}#${new URLSearchParams({ sql, dialect, branch, name })}`;

// The query that the address of this page has, if it has one.
export function linked() {
  const { sql, dialect = "postgres", branch = "", name = "" } = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  return sql === undefined ? undefined : { sql, dialect, branch, name };
}

export class Library {
  // `open` puts a query into the editor.
  constructor(user, open) {
    Object.assign(this, { user, open, saved: html("section", { id: "saved" }), history: html("section", { id: "history" }) });
    // Another tab has changed them.
    addEventListener("storage", () => this.#draw());
    this.#draw();
  }

  // Whether the browser has stored it. It replaces one of the same name.
  save(query) {
    const others = this.#read("saved").filter(({ name }) => name !== query.name);
    return this.#write("saved", [...others, query].sort((one, other) => one.name.localeCompare(other.name)));
  }

  remember(query) {
    this.#write("history", [query, ...this.#read("history").filter(({ sql }) => sql !== query.sql)].slice(0, MAX_HISTORY));
  }

  #read(list) {
    try {
      return JSON.parse(localStorage.getItem(`lake.${list}.${this.user}`)) ?? [];
    } catch {
      return [];
    }
  }

  #write(list, queries) {
    try {
      localStorage.setItem(`lake.${list}.${this.user}`, JSON.stringify(queries));
    } catch {
      return false;
    }
    this.#draw();
    return true;
  }

  #draw() {
    const link = (query, label, attributes) => {
      const onclick = event => {
        if (event.ctrlKey || event.metaKey) return;
        event.preventDefault();
        this.open(query);
      };
      return html("a", { href: linkTo(query), onclick, ...attributes }, visible(label));
    };
    const list = (items, none) => (items.length > 0 ? html("ul", {}, items) : html("p", { class: "empty" }, none));
    const remove = name => this.#write("saved", this.#read("saved").filter(query => query.name !== name));
    const saved = this.#read("saved").map(query =>
      html("li", {}, link(query, query.name), button("×", () => remove(query.name), { class: "name", "aria-label": `Remove ${query.name}` })));
    this.saved.replaceChildren(html("h2", {}, "Saved queries"), list(saved, "None in this browser."));
    const history = this.#read("history").map(query => html("li", {}, link(query, cut(query.sql.replace(/\s+/g, " "), 90), { class: "mono" })));
    const clear = history.length > 0 ? [button("Clear the history", () => this.#write("history", []), { class: "name select" })] : [];
    this.history.replaceChildren(html("h2", {}, "History"), list(history, "Nothing has run yet."), ...clear);
  }
}

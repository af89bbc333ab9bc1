// The names of the warehouse: the tree of tables, and what completes a word. Columns are fetched when a table is opened or named.
import { address, button, count, html, visible } from "./editor-dom.js";
import { KEYWORDS } from "./editor-field.js";

const MAX_LISTED = 200;
const MAX_NAMED_TABLES = 10;
const NAME = /(?:"(?:[^"]|"")+"|`[^`]+`|[\p{L}_][\p{L}\d_]*)/u.source;
// A table, and the word behind it, which may be its alias.
const REFERENCE = new RegExp(`(?:\\b(?:from|join|into|update|table|using)\\s+|,\\s*)(${NAME})(?:\\.(${NAME}))?(?=(?:\\s+(?:as\\s+)?(${NAME}))?)`, "giu");

const unquoted = name => name?.replace(/^["`]|["`]$/g, "").replaceAll('""', '"').toLowerCase();
const fullName = table => `${table.schema}.${table.name}`;

export class Catalog {
  #tables = [];
  #functions = [];
  #columns = new Map();
  #loads = 0;
  #opened = new Set();

  // `insert` puts a text into the statement.
  constructor(form, insert) {
    Object.assign(this, { form, insert });
    this.filter = html("input", { type: "search", placeholder: "Filter", "aria-label": "Filter tables", oninput: () => this.#draw() });
    this.tree = html("div", { class: "names" }, html("p", { class: "empty" }, "Loading…"));
    this.section = html("section", { id: "tables" }, html("h2", {}, "Tables"), this.filter, this.tree);
  }

  async load() {
    const number = ++this.#loads;
    const found = await this.#fetch({ dialect: this.form.dialect.value });
    if (number !== this.#loads) return;
    [this.#tables, this.#functions] = [found?.tables ?? [], found?.functions ?? []];
    this.#columns.clear();
    if (found) this.#draw();
    else this.tree.replaceChildren(html("p", { class: "empty" }, "The tables could not be listed."));
  }

  // What may follow `qualifier.`, or stand by itself: each with its label, its text in SQL, and what it is.
  async completions(sql, qualifier, wantsTable) {
    const named = this.#namedTables(sql);
    const column = ({ name, data_type }) => ({ label: name, text: this.#quoted(name), kind: data_type });
    const columnsOf = async tables => (await Promise.all(tables.map(({ table }) => this.#columnsOf(table)))).flat().map(column);
    if (qualifier) {
      const wanted = unquoted(qualifier);
      const inSchema = this.#tables.filter(table => table.schema.toLowerCase() === wanted);
      const tables = inSchema.map(table => ({ label: table.name, text: this.#quoted(table.name), kind: table.kind }));
      return [...(await columnsOf(named.filter(({ table, alias }) => [alias, table.name.toLowerCase()].includes(wanted)))), ...tables];
    }
    const tables = this.#tables.map(table => ({ label: fullName(table), text: this.#reference(table), kind: table.kind }));
    if (wantsTable) return tables;
    const keywords = [...KEYWORDS].map(word => ({ label: word, text: word, kind: "keyword" }));
    const functions = this.#functions.map(name => ({ label: name, text: `${name}(`, kind: "function" }));
    return [...(await columnsOf(named)), ...keywords, ...functions, ...tables];
  }

  async #fetch(parameters) {
    const query = new URLSearchParams({ branch: this.form.branch.value, ...parameters });
    return fetch(address(`sql/catalog?${query}`)).then(answer => answer.json()).catch(() => undefined);
  }

  #columnsOf(table) {
    const name = fullName(table);
    if (!this.#columns.has(name)) this.#columns.set(name, this.#fetch({ table: name }).then(found => found?.tables[0]?.columns ?? []));
    return this.#columns.get(name);
  }

  #namedTables(sql) {
    const named = [];
    for (const match of sql.matchAll(REFERENCE)) {
      const [first, second, alias] = match.slice(1).map(unquoted);
      const [schema, name] = second === undefined ? ["public", first] : [first, second];
      const table = this.#tables.find(table => table.name.toLowerCase() === name && table.schema.toLowerCase() === schema);
      if (table && named.push({ table, alias }) === MAX_NAMED_TABLES) break;
    }
    return named;
  }

  #quoted(name) {
    if (/^[a-z_][a-z\d_]*$/.test(name) && !KEYWORDS.has(name.toUpperCase())) return name;
    const quote = this.form.dialect.value === "spark" ? "`" : '"';
    return quote + name.replaceAll(quote, quote + quote) + quote;
  }

  #reference(table) {
    return table.schema === "public" ? this.#quoted(table.name) : `${this.#quoted(table.schema)}.${this.#quoted(table.name)}`;
  }

  #draw() {
    const words = this.filter.value.trim().toLowerCase();
    const found = this.#tables.filter(table => fullName(table).toLowerCase().includes(words));
    const schemas = new Map();
    for (const table of found) schemas.set(table.schema, [...(schemas.get(table.schema) ?? []), table]);
    const isFew = found.length <= 30;
    const nodes = [...schemas].map(([schema, tables]) => {
      const listed = () => [
        ...tables.slice(0, MAX_LISTED).map(table => this.#tableNode(table)),
        tables.length > MAX_LISTED && html("p", { class: "empty" }, "Filter to see the others."),
      ];
      return this.#node(schema, [visible(schema), html("small", {}, count(tables.length))], listed, isFew);
    });
    this.tree.replaceChildren(...(nodes.length > 0 ? nodes : [html("p", { class: "empty" }, "No tables.")]));
  }

  #tableNode(table) {
    const column = ({ name, data_type }) =>
      button([visible(name), html("small", {}, data_type)], () => this.insert(this.#quoted(name)), { class: "name" });
    const select = () => this.insert(`SELECT * FROM ${this.#reference(table)} LIMIT 100`);
    const content = async () => [button("SELECT *", select, { class: "name select" }), ...(await this.#columnsOf(table)).map(column)];
    return this.#node(fullName(table), [visible(table.name), table.kind === "view" && html("small", {}, "view")], content, false);
  }

  // It is filled when it is opened, and stays open when the tree is drawn again.
  #node(key, label, content, isOpen) {
    const summary = html("summary", {}, label);
    const ontoggle = async ({ target }) => {
      this.#opened[target.open ? "add" : "delete"](key);
      if (target.open && target.children.length === 1) target.append(html("div", {}, await content()));
    };
    return html("details", { open: isOpen || this.#opened.has(key), ontoggle }, summary);
  }
}

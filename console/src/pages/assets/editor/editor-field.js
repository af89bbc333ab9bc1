// Colours, completion and the place of an error for a textarea. The textarea keeps the text, the caret and undo. Its letters are
// transparent: a copy behind it has the colours, and gives both their height.
import { html, visible } from "./editor-dom.js";

export const KEYWORDS = new Set(
  ("SELECT FROM WHERE GROUP BY ORDER HAVING LIMIT OFFSET JOIN LEFT RIGHT INNER OUTER FULL CROSS LATERAL ON USING AS AND OR NOT IN IS " +
    "NULL TRUE FALSE LIKE ILIKE BETWEEN EXISTS CASE WHEN THEN ELSE END DISTINCT ALL UNION INTERSECT EXCEPT WITH RECURSIVE OVER " +
    "PARTITION WINDOW QUALIFY FILTER ASC DESC NULLS CAST INTERVAL VALUES INSERT INTO UPDATE SET DELETE MERGE MATCHED CREATE REPLACE " +
    "ALTER DROP TABLE VIEW SCHEMA IF GRANT REVOKE TO BEGIN COMMIT ROLLBACK EXPLAIN ANALYZE SHOW DESCRIBE OPTIMIZE VACUUM").split(" "),
);
const COMMENT = /--.*|\/\*[^]*?(?:\*\/|$)/.source;
const REST = /(?<number>\d+(?:\.\d*)?(?:[eE][-+]?\d+)?)|(?<word>[\p{L}_][\p{L}\d_]*)/u.source;
// Spark has backslashes in strings, strings in double quotes, and names in backticks.
const TOKENS = {
  postgres: new RegExp(`(?<comment>${COMMENT})|(?<string>'[^']*'?)|(?<name>"[^"]*"?)|${REST}`, "gu"),
  spark: new RegExp(`(?<comment>${COMMENT})|(?<string>'(?:[^'\\\\]|\\\\[^])*'?|"(?:[^"\\\\]|\\\\[^])*"?)|(?<name>\`[^\`]*\`?)|${REST}`, "gu"),
};
const BEFORE_CARET = /(?:("[^"]+"|`[^`]+`|[\p{L}_][\p{L}\d_]*)\.)?([\p{L}_][\p{L}\d_]*)?$/u;
const BEFORE_TABLE = /\b(?:from|join|into|update|table|describe)\s+$/i;
// A longer text has no colours: they are made again at each key.
const MAX_COLOURED = 50_000;
const MAX_OPTIONS = 10;
const LOOK_BACK = 300;

export class Field {
  // The completions that are offered: `start` is where their word begins.
  #offer;
  #errorAt;
  #asked = 0;

  // `complete(sql, qualifier, wantsTable)` gives what could stand at the caret.
  constructor(area, dialect, complete) {
    Object.assign(this, { area, dialect, complete });
    this.copy = html("pre", { "aria-hidden": "true" });
    this.list = html("ul", { id: "completions", role: "listbox", "aria-label": "Completions", hidden: true });
    const frame = html("div", { class: "field" });
    area.replaceWith(frame);
    frame.append(this.copy, area, this.list);
    for (const [name, value] of Object.entries({ "aria-autocomplete": "list", "aria-controls": "completions", autocapitalize: "off" })) {
      area.setAttribute(name, value);
    }
    area.addEventListener("input", event => {
      this.#errorAt = undefined;
      this.draw();
      const isTyping = (event.inputType === "insertText" && event.data?.length === 1) || this.#offer !== undefined;
      if (isTyping) this.#suggest(false);
    });
    area.addEventListener("keydown", event => this.#key(event));
    for (const type of ["blur", "pointerdown"]) area.addEventListener(type, () => this.close());
    // The textarea keeps the focus.
    this.list.addEventListener("mousedown", event => event.preventDefault());
    this.draw();
  }

  // Replaces a range so that it can be undone.
  insert(text, start = this.area.selectionStart, end = this.area.selectionEnd) {
    this.close();
    this.area.focus();
    this.area.setSelectionRange(start, end);
    if (!document.execCommand("insertText", false, text)) this.area.setRangeText(text, start, end, "end");
    this.close();
    this.showError(undefined);
  }

  // Underlines the word at this index of the text.
  showError(index) {
    this.#errorAt = index === undefined ? undefined : Math.min(index, Math.max(0, this.area.value.trimEnd().length - 1));
    this.draw();
  }

  close() {
    this.#asked += 1;
    this.#offer = undefined;
    this.list.hidden = true;
    this.list.removeAttribute("style");
    this.area.removeAttribute("aria-activedescendant");
  }

  draw() {
    const [text, errorAt, parts] = [this.area.value, this.#errorAt, document.createDocumentFragment()];
    let end = 0;
    const plain = until => {
      if (errorAt >= end && errorAt < until) {
        parts.append(text.slice(end, errorAt), html("mark", {}, text[errorAt]), text.slice(errorAt + 1, until));
      } else parts.append(text.slice(end, until));
    };
    for (const token of this.#tokens()) {
      plain(token.start);
      end = token.end;
      const isWrong = errorAt >= token.start && errorAt < end;
      parts.append(html(isWrong ? "mark" : "span", { class: !isWrong && token.kind }, text.slice(token.start, end)));
    }
    plain(text.length);
    // A last line that is empty has its height, too.
    this.copy.replaceChildren(parts, "\n");
  }

  *#tokens() {
    const text = this.area.value;
    if (text.length > MAX_COLOURED) return;
    for (const match of text.matchAll(TOKENS[this.dialect.value])) {
      const [start, end] = [match.index, match.index + match[0].length];
      let kind = Object.keys(match.groups).find(name => match.groups[name] !== undefined);
      if (kind === "word" && KEYWORDS.has(match[0].toUpperCase()) && text[start - 1] !== ".") kind = "keyword";
      else if (kind === "word" && text[end] === "(") kind = "function";
      yield { kind, start, end };
    }
  }

  async #suggest(isAskedFor) {
    const { value, selectionStart: caret } = this.area;
    const [, qualifier, word = ""] = value.slice(Math.max(0, caret - LOOK_BACK), caret).match(BEFORE_CARET);
    const isInText = [...this.#tokens()].some(({ kind, start, end }) => start < caret && caret <= end && !/word|keyword|function/.test(kind));
    if (isInText || !(isAskedFor || qualifier || word.length >= 2)) return this.close();
    const [start, number] = [caret - word.length, ++this.#asked];
    const all = await this.complete(value, qualifier, BEFORE_TABLE.test(value.slice(Math.max(0, start - LOOK_BACK), start)));
    if (number !== this.#asked) return;
    const begins = (name, wanted = word.toLowerCase()) => name.toLowerCase().startsWith(wanted);
    const fitting = all.filter(({ label }) => begins(label) || label.split(".").some(part => begins(part)));
    const options = [...new Map(fitting.map(option => [option.text, option])).values()].slice(0, MAX_OPTIONS);
    if (options.every(({ text }) => text.toLowerCase() === word.toLowerCase())) return this.close();
    this.#offer = { start, options, chosen: 0, isSteered: isAskedFor };
    this.#showOffer();
  }

  #showOffer() {
    const { start, options, chosen } = this.#offer;
    const item = ({ label, kind }, index) =>
      html("li", { id: `completion-${index}`, role: "option", "aria-selected": String(index === chosen), onclick: () => this.#accept(index) },
        visible(label), html("small", {}, kind));
    this.list.replaceChildren(...options.map(item));
    this.list.hidden = false;
    this.area.setAttribute("aria-activedescendant", `completion-${chosen}`);
    const [letter, frame] = [this.#rectangleAt(Math.max(0, Math.min(start, this.area.selectionStart - 1))), this.copy.getBoundingClientRect()];
    this.list.style.top = `${letter.bottom - frame.top + 2}px`;
    this.list.style.left = `${Math.max(0, Math.min(letter.left - frame.left, frame.width - this.list.offsetWidth))}px`;
  }

  #rectangleAt(index) {
    const [walker, range] = [document.createTreeWalker(this.copy, NodeFilter.SHOW_TEXT), document.createRange()];
    while (walker.nextNode() && index >= walker.currentNode.length) index -= walker.currentNode.length;
    range.setStart(walker.currentNode, index);
    range.setEnd(walker.currentNode, index + 1);
    return range.getBoundingClientRect();
  }

  #accept(index) {
    this.insert(this.#offer.options[index].text, this.#offer.start, this.area.selectionStart);
  }

  // Enter takes a completion only after an arrow or Ctrl-Space: otherwise it is meant to end the line.
  #key(event) {
    const [offer, step] = [this.#offer, { ArrowDown: 1, ArrowUp: -1 }[event.key]];
    if (event.ctrlKey && event.key === " ") this.#suggest(true);
    else if (!offer || event.ctrlKey || event.metaKey || event.isComposing) return;
    else if (step) {
      Object.assign(offer, { chosen: (offer.chosen + step + offer.options.length) % offer.options.length, isSteered: true });
      this.#showOffer();
    } else if ((event.key === "Tab" && !event.shiftKey) || (event.key === "Enter" && offer.isSteered)) this.#accept(offer.chosen);
    else {
      if (/^(Escape|Enter|Arrow|Home|End|Page)/.test(event.key)) this.close();
      return;
    }
    event.preventDefault();
  }
}

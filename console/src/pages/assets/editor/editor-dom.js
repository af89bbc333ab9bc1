// Makes elements. Strings become text nodes, never markup.
const SVG = "http://www.w3.org/2000/svg";
// What a browser would obey in silence, as the marks that turn the direction of writing.
const UNSEEN = /[\0-\x08\v\f\x0e-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children.flat().filter(child => child !== false && child !== undefined));
  return element;
}

export const html = (name, attributes = {}, ...children) => fill(document.createElement(name), attributes, children);
export const svg = (name, attributes = {}, ...children) => fill(document.createElementNS(SVG, name), attributes, children);
export const button = (label, onclick, attributes = {}) => html("button", { type: "button", onclick, ...attributes }, label);
export const count = number => number.toLocaleString("en");
export const cut = (text, most) => (text.length > most ? `${text.slice(0, most - 1)}…` : text);
export const visible = text => text.replace(UNSEEN, letter => `\\u{${letter.charCodeAt(0).toString(16)}}`);
// Beside this script, which may be below a path of a proxy.
export const address = path => new URL(path, import.meta.url);

// Helpers for all scripts. web.py joins the scripts into one. Text reaches the page only through textContent.
"use strict";

const $ = id => document.getElementById(id);

function make(tag, text = "", properties = {}) {
  return Object.assign(document.createElement(tag), {textContent: text}, properties);
}

// Screen readers repeat a text that is set again, and a selection would be lost.
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// A button with `disabled` would lose the focus.
function setAction(button, action) {
  button.setAttribute("aria-disabled", !action);
  button.onclick = action || null;
}

const number = value => value.toLocaleString("en");
const count = (value, word) => `${number(value)} ${word}${value === 1 ? "" : "s"}`;
const names = hosts => new Intl.ListFormat("en-GB").format(hosts.toSorted((a, b) => a.localeCompare(b, "en", {numeric: true})));
const milliseconds = ms => `${number(ms < 10 ? +ms.toFixed(1) : Math.round(ms))}\u00a0ms`;
const duration = ms => ms < 999.5 ? milliseconds(ms) : `${+(ms / 1000).toFixed(1)}\u00a0s`;

// The word and the sign for each Role of operators/overview.py.
const ROLES = {
  leader: ["leader", "★"],
  old_leader: ["old leader", "☆"],
  cut_off: ["cut off", "/"],
  standby: ["standby", "•"],
  reader: ["reader", "◦"],
  aside: ["aside", "~"],
  refusing: ["not serving", "–"],
  searching: ["no leader", "?"],
  candidate: ["asks for votes", "!"],
  starting: ["starting", "↑"],
  paused: ["paused", "‖"],
  killed: ["killed", "×"],
  crashed: ["crashed", "↯"],
  ended: ["ended", "↓"],
  cannot_start: ["cannot start", "⊘"],
  off: ["off", "○"],
  silent: ["no answer", "×"],
  unknown: ["unknown", "…"],
};

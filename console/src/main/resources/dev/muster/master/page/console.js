// The dashboard of a live run: asks the master for the page's parts, and replaces the parts that have changed.
"use strict";
const EVERY_MS = 1000;
const PATIENCE_MS = 4000;
const byId = (id) => document.getElementById(id);
const KEY = "muster-token";

function takeToken() {
  if (location.hash.length > 1) {
    sessionStorage.setItem(KEY, location.hash.slice(1));
    history.replaceState(null, "", location.pathname);
  }
}

async function ask(path, body, patienceMs = 20000) {
  const token = sessionStorage.getItem(KEY) || "";
  const answer = await fetch(path, {
    method: body ? "POST" : "GET",
    headers: { Authorization: "Bearer " + token, ...(body && { "Content-Type": "application/json" }) },
    body: body && JSON.stringify(body),
    cache: "no-store",
    signal: AbortSignal.timeout(patienceMs),
  });
  if (answer.status === 401) {
    throw new Error("This page needs the run's token: open it with muster console.");
  }
  if (!answer.ok) {
    throw new Error(await answer.text());
  }
  return answer.json();
}

const NEWER = 50; // up to this many new rows at the top of a list are recognized as prepended
const OURS = ["open"]; // attributes that the reader sets, and that an update keeps
const ROWS = /(?<=<\/(?:li|tr)>)/; // splits markup at the ends of rows
const KEPT = "data-kept";
const isKept = (node) => node.nodeType === Node.ELEMENT_NODE && node.hasAttribute(KEPT);
const shown = {}; // the rows of each part, as text

// Few of a thousand rows change, and parsing all is the browser's main cost, so unchanged rows become empty stubs.
function abridge(id, markup) {
  const rows = markup.split(ROWS);
  const before = shown[id] || [];
  shown[id] = rows;
  const short = rows.map((row, i) => {
    const tag = row === before[i] && /^<(li|tr)\b/.exec(row);
    return tag && row.indexOf(tag[0], 1) < 0 ? `${tag[0]} ${KEPT}></${tag[1]}>` : row;
  });
  // If the list has grown or all its top rows differ, the rows have moved down, and stubs would keep the wrong rows.
  const inPlace = rows.length === before.length && short.slice(0, NEWER).some((row, i) => row !== rows[i]);
  return inPlace ? short.join("") : markup;
}

// Changes only the nodes that differ: large lists stay quick, and open details, selections and scroll positions stay.
function renew(old, fresh) {
  const there = [...old.childNodes];
  const nodes = [...fresh.childNodes];
  const newer = there.length && !nodes.slice(0, NEWER).some(isKept) ? nodes.slice(0, NEWER).findIndex((node) => node.isEqualNode(there[0])) : 0;
  if (newer > 0) old.prepend(...nodes.splice(0, newer));
  nodes.forEach((node, i) => {
    const before = there[i];
    if (isKept(node)) return;
    if (!before) {
      old.append(node);
    } else if (!before.isEqualNode(node)) {
      if (node.tagName && node.tagName === before.tagName && node.tagName !== "svg") {
        for (const { name, value } of node.attributes) before.setAttribute(name, value);
        for (const { name } of [...before.attributes]) {
          if (!node.hasAttribute(name) && !OURS.includes(name)) before.removeAttribute(name);
        }
        renew(before, node);
      } else {
        before.replaceWith(node);
      }
    }
  });
  there.slice(nodes.length).forEach((node) => node.remove());
}

function put(id, markup) {
  let section = byId(id);
  if (!section) {
    section = document.createElement("section");
    section.id = id;
    delete shown[id];
  }
  const fresh = document.createElement("template");
  fresh.innerHTML = abridge(id, markup); // made by the master, which escapes all foreign text
  renew(section, fresh.content);
  return section;
}

function find() {
  const words = byId("find").value.toLowerCase();
  document.querySelectorAll(".events tr").forEach((row) => {
    row.hidden = !row.textContent.toLowerCase().includes(words);
  });
}

let generation = 0;
let marks = {}; // the fingerprints of the parts that are shown
let heardAt = 0; // when the master last answered
let ended = false;

function apply(page) {
  if (ended) return;
  ended = page.ended;
  generation = page.generation;
  document.title = page.title;
  const made = Object.fromEntries(Object.entries(page.parts).map(([id, markup]) => [id, put(id, markup)]));
  marks = page.marks;
  const { events, ...others } = marks;
  const sections = Object.keys(others).map((id) => made[id] || byId(id));
  const parts = byId("parts");
  // Moving a section would take the focus from its buttons.
  [...parts.children].filter((section) => !sections.includes(section)).forEach((section) => section.remove());
  sections.forEach((section, i) => parts.children[i] === section || parts.insertBefore(section, parts.children[i]));
  if (events) {
    if (made.events && !made.events.isConnected) byId("told").append(made.events);
    document.querySelector(".find").hidden = false;
    if (made.events) find();
  }
  heardAt = Date.now();
  byId("away").hidden = true;
}

// While this notice is shown, the style sheet greys the page and hides its buttons.
function doubt(problem) {
  if (ended) return;
  const seconds = Math.round((Date.now() - heardAt) / 1000);
  byId("away").textContent = !heardAt || problem.name === "Error" && problem.message.includes("token")
    ? problem.message
    : `Not answering for ${seconds} s. Below is the last known state. If the run has ended, muster console shows its report.`;
  byId("away").hidden = false;
  document.title = "Muster: not answering";
}

async function look() {
  if (!document.hidden) {
    const have = Object.entries(marks).map((one) => one.join(":")).join(",");
    await ask("parts?have=" + have, null, PATIENCE_MS).then(apply).catch(doubt);
  }
  if (!ended) setTimeout(look, EVERY_MS);
}

// The master exits with its run, so the last state comes as the answer to a request that waits for it.
async function awaitEnd() {
  while (!ended) {
    await ask("end").then((page) => page.ended && apply(page), () => new Promise((done) => setTimeout(done, EVERY_MS)));
  }
}

function show(title, text) {
  const box = byId("more");
  box.querySelector("h2").textContent = title;
  box.querySelector("pre").textContent = text;
  if (!box.open) box.showModal();
  return box.querySelector("pre");
}

document.addEventListener("click", async (event) => {
  const button = event.target.closest("button[data-act]");
  if (!button) return;
  const { act, target, title, question } = button.dataset;
  const cost = act === "replace" ? " " + document.querySelector(".acts").dataset.cost : "";
  try {
    if (title) {
      const text = show(title, (await ask(act + "?worker=" + encodeURIComponent(target))).text);
      text.scrollTop = act === "output" ? text.scrollHeight : 0;
    } else if (!question || confirm(question + cost)) {
      show("Asking the master …", "");
      const answer = await ask("act", { act, target, generation });
      show(answer.accepted ? "Accepted" : "Not done", answer.message);
    }
  } catch (problem) {
    show("The request failed", problem.message);
  }
});

addEventListener("hashchange", takeToken);
byId("find").addEventListener("input", find);
document.addEventListener("keydown", (event) => {
  if (event.key === "/" && !["INPUT", "TEXTAREA"].includes(document.activeElement.tagName)) {
    event.preventDefault();
    byId("find").focus();
  }
});
takeToken();
look();
awaitEnd();

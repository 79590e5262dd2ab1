// Keeps an open page as the service knows it: when something has changed, the page is asked for again, and what differs is
// taken over. Without this script pages are the same, and stand still.
"use strict";

const silence = 40000; // ms without a word after which the service counts as away; it speaks every 15 s
let events, heard = Date.now(), known = true, asking = false, again = false;

// The browser words relative times: they change while the service sends nothing.
const relative = new Intl.RelativeTimeFormat("en", {style: "short"});
const units = [[86400, "day"], [3600, "hour"], [60, "minute"]];

// times says how long ago or from now they are; the moment itself is the title.
function times() {
  for (const time of document.querySelectorAll("time")) {
    const from = (Date.now() - Date.parse(time.dateTime)) / 1000;
    time.title ||= time.textContent;
    const [size, unit] = units.find(([size]) => Math.abs(from) >= 2 * size) || [1, "second"];
    const text = Math.abs(from) < 5 ? "just now" : relative.format(Math.round(-from / size), unit);
    if (time.textContent !== text) time.textContent = text;
  }
}

// become makes something what the service says it is now, and touches nothing that is so already: what the user has
// selected, opened or scrolled stays.
function become(old, fresh) {
  if (old.nodeName !== fresh.nodeName) return old.replaceWith(fresh);
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return;
  }
  for (const {name} of [...old.attributes]) if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const {name, value} of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const were = [...old.childNodes], are = [...fresh.childNodes];
  were.forEach((child, i) => are[i] ? become(child, are[i]) : child.remove());
  old.append(...are.slice(were.length));
}

// show takes over a page, section by section, since they come and go.
function show(page) {
  const focus = document.activeElement, href = focus.href;
  const main = document.querySelector("main"), sections = [...page.querySelectorAll("main > section")];
  for (const old of [...main.children]) if (!sections.some(s => s.id === old.id)) old.remove();
  let place = main.firstElementChild;
  for (const section of sections) {
    if (place?.id === section.id) {
      become(place, section);
      place = place.nextElementSibling;
    } else main.insertBefore(section, place);
  }
  if (focus.href !== href) [...document.links].find(link => link.href === href)?.focus({preventScroll: true});
  document.title = page.title;
  times();
}

async function refresh() {
  if (asking) {
    again = true;
    return;
  }
  asking = true;
  try {
    const answer = await fetch(location.href);
    if (answer.status === 401) return location.reload(); // which leads to the sign-in page
    if (!answer.ok && answer.status !== 404) return; // a proxy answers for it
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    // A service that begins again has yet to find out what was known before.
    known = answer.ok && (!page.querySelector(".unseen") || document.querySelector(".unseen") !== null);
    heard = Date.now();
    if (known) show(page);
  } catch {
    // the service is away, which is told below
  } finally {
    asking = false;
    tell();
    if (again) {
      again = false;
      refresh();
    }
  }
}

function listen() {
  events?.close();
  if (document.hidden) return;
  events = new EventSource(document.body.dataset.events);
  events.onmessage = e => {
    heard = Date.now();
    if (e.data === "changed") refresh();
    else tell();
  };
  events.onerror = () => {
    if (events.readyState === EventSource.CLOSED) setTimeout(() => { refresh(); listen(); }, 5000);
  };
}

// tell warns if the page is out of date.
function tell() {
  if (document.hidden) return;
  const news = document.getElementById("news");
  const away = Date.now() - heard > silence;
  const text = away ? `The service has not answered since ${new Date(heard).toLocaleTimeString()}. This page is out of date.`
    : known ? "Live" : "The service has no data for this page. It may have just restarted.";
  if (news.textContent !== text) news.textContent = text;
  document.body.classList.toggle("away", away || !known);
}

times();
listen();
setInterval(() => { times(); tell(); }, 5000);
// A browser has few connections to one host: a page that is not seen leaves its own to others. It asks now and then, so
// that its title tells how things are.
document.addEventListener("visibilitychange", listen);
setInterval(() => { if (document.hidden) refresh(); }, 30000);

// Keeps an open page up to date. When the service reports a change, this script fetches the page again and patches the DOM.
// Without JavaScript the pages have the same content, but do not update.
"use strict";

const maxSilence = 40000; // ms without an event before the service counts as unreachable; it sends one every 15 s
let events, lastContact = Date.now(), hasData = true, isRefreshing = false, refreshAgain = false;

// Relative times are formatted in the browser, because they change while the service sends nothing.
const relative = new Intl.RelativeTimeFormat("en", {style: "short"});
const units = [[86400, "day"], [3600, "hour"], [60, "minute"]];

// updateTimes shows each <time> relative to now. The absolute time becomes its tooltip.
function updateTimes() {
  for (const time of document.querySelectorAll("time")) {
    const secondsAgo = (Date.now() - Date.parse(time.dateTime)) / 1000;
    time.title ||= time.textContent;
    const [size, unit] = units.find(([size]) => Math.abs(secondsAgo) >= 2 * size) || [1, "second"];
    const text = Math.abs(secondsAgo) < 5 ? "just now" : relative.format(Math.round(-secondsAgo / size), unit);
    if (time.textContent !== text) time.textContent = text;
  }
}

// patchNode makes the node old equal to fresh. It changes only what differs, so that the user's selection and scroll position
// are preserved.
function patchNode(old, fresh) {
  if (old.nodeName !== fresh.nodeName) return old.replaceWith(fresh);
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
    return;
  }
  for (const {name} of [...old.attributes]) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const {name, value} of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const oldChildren = [...old.childNodes], newChildren = [...fresh.childNodes];
  oldChildren.forEach((child, i) => newChildren[i] ? patchNode(child, newChildren[i]) : child.remove());
  old.append(...newChildren.slice(oldChildren.length));
}

// indexDetails returns the <details> of a page by a key that survives an update, in which their counts and positions can change.
function indexDetails(page) {
  const byKey = new Map();
  for (const details of page.querySelectorAll("main > section details")) {
    let key = details.closest("section").id + " " + details.querySelector("summary").firstChild.textContent.replace(/\b\d+ /, "");
    while (byKey.has(key)) key += "+";
    byKey.set(key, details);
  }
  return byKey;
}

// patchPage updates the document from a fetched page. It matches sections by ID, because they can appear and disappear.
function patchPage(page) {
  const shown = indexDetails(document);
  for (const [key, details] of indexDetails(page)) details.open = shown.get(key)?.open ?? details.open;

  const focus = document.activeElement, href = focus.href;
  const main = document.querySelector("main"), sections = [...page.querySelectorAll("main > section")];
  for (const old of [...main.children]) if (!sections.some(s => s.id === old.id)) old.remove();
  let current = main.firstElementChild;
  for (const section of sections) {
    if (current?.id === section.id) {
      patchNode(current, section);
      current = current.nextElementSibling;
    } else main.insertBefore(section, current);
  }
  if (focus.href !== href) [...document.links].find(link => link.href === href)?.focus({preventScroll: true});
  document.title = page.title;
  updateTimes();
}

async function refresh() {
  if (isRefreshing) {
    refreshAgain = true;
    return;
  }
  isRefreshing = true;
  try {
    const response = await fetch(location.href);
    if (response.status === 401) return location.reload(); // the reload redirects to the sign-in page
    if (!response.ok && response.status !== 404) return; // a proxy has answered because the service is down
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    // A restarted service has no status for the cluster yet. Keep showing the old page until it has one.
    hasData = response.ok && (!page.querySelector(".unseen") || document.querySelector(".unseen") !== null);
    lastContact = Date.now();
    if (hasData) patchPage(page);
  } catch {
    // the service is unreachable, which updateBanner reports
  } finally {
    isRefreshing = false;
    updateBanner();
    if (refreshAgain) {
      refreshAgain = false;
      refresh();
    }
  }
}

function subscribe() {
  events?.close();
  if (document.hidden) return;
  events = new EventSource(document.body.dataset.events);
  events.onmessage = e => {
    lastContact = Date.now();
    if (e.data === "changed") refresh();
    else updateBanner();
  };
  events.onerror = () => {
    if (events.readyState === EventSource.CLOSED) setTimeout(() => { refresh(); subscribe(); }, 5000);
  };
}

// updateBanner shows whether the page is live or out of date.
function updateBanner() {
  if (document.hidden) return;
  const banner = document.getElementById("news");
  const isUnreachable = Date.now() - lastContact > maxSilence;
  const text = isUnreachable ? `The service has not answered since ${new Date(lastContact).toLocaleTimeString()}. This page is out of date.`
    : hasData ? "Live" : "The service has no data for this page. It may have just restarted.";
  if (banner.textContent !== text) banner.textContent = text;
  document.body.classList.toggle("away", isUnreachable || !hasData);
}

updateTimes();
subscribe();
setInterval(() => { updateTimes(); updateBanner(); }, 5000);
// Browsers allow few connections per host, so a hidden tab closes its event stream. It polls instead, to keep the state in its
// title current.
document.addEventListener("visibilitychange", subscribe);
setInterval(() => { if (document.hidden) refresh(); }, 30000);

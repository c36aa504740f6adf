// Keeps the home page up to date. The server has escaped the HTML of each post.
const address = new URL(document.currentScript.dataset.events, location);
const posts = document.getElementById("posts");
const state = document.getElementById("state");
let events;

function listen() {
  state.textContent = "connecting…";
  events = new EventSource(address);
  events.addEventListener("state", ({data, lastEventId}) => {
    if (state.textContent !== data) state.textContent = data;
    address.searchParams.set("after", lastEventId);
  });
  events.addEventListener("reload", () => {  // the page may show posts that are gone
    events.close();
    setTimeout(() => location.reload(), 1000);
  });
  events.onmessage = ({data, lastEventId}) => {
    const {id, html} = JSON.parse(data);
    if (html) posts.insertAdjacentHTML("afterbegin", html);
    else document.getElementById(id)?.remove();
    address.searchParams.set("after", lastEventId);
  };
  events.onerror = ({target}) => {
    state.textContent = "connecting…";
    if (target.readyState === EventSource.CLOSED) setTimeout(listen, 5000);  // after an error page, the browser gives up
  };
}

// A page in the browser's history must not keep its connection.
addEventListener("pageshow", listen);
addEventListener("pagehide", () => events.close());

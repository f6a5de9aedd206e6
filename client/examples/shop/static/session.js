// Goes to the login page when this device is logged out.
let events;

function listen() {
  events?.close();
  if (document.hidden) return; // a browser has only six connections for all tabs of a site
  events = new EventSource('/events');
  events.onmessage = ({ data }) => data === 'ended' && location.assign('/login');
  // The browser reconnects by itself, except after an error page.
  events.onerror = () => events.readyState === EventSource.CLOSED && setTimeout(listen, 3000);
}

addEventListener('pageshow', listen);
document.addEventListener('visibilitychange', listen);
// This page's own logout must not be interrupted.
addEventListener('beforeunload', () => events?.close());

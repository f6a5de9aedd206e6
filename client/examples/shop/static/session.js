// Goes to the login page when this device is logged out.
let events;

function listen() {
  events?.close();
  if (document.hidden) return; // All tabs of a site share only six connections.
  events = new EventSource('/events');
  events.onmessage = ({ data }) => data === 'ended' && location.assign('/login');
  // The browser reconnects by itself, except after an error page.
  events.onerror = () => events.readyState === EventSource.CLOSED && setTimeout(listen, 3000);
}

addEventListener('pageshow', listen);
document.addEventListener('visibilitychange', listen);
// Close the event stream on navigation, so that it cannot interrupt this page's own logout.
addEventListener('beforeunload', () => events?.close());

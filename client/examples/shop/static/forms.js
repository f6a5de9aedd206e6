// Sends a form once, however often it is clicked. A browser drops the reply to its first request
// when it sends a second one, and with it a new session cookie.
addEventListener('submit', event => {
  const form = event.target;
  if (form.ariaBusy) event.preventDefault();
  form.ariaBusy = 'true';
  setTimeout(() => { form.ariaBusy = null; }, 10_000); // The user may have stopped the request.
});
addEventListener('pageshow', () => {
  for (const form of document.forms) form.ariaBusy = null; // The Back button restores a page.
});

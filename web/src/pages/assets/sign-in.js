// Signs in with the secret of a link. It stands behind '#', which browsers do not send: so no log on the way has it.
const secret = location.hash.slice(1);
const field = document.getElementById("token");

// Other pages show the form, too, and what stands behind '#' there is a place in them.
if (secret && field && location.pathname === new URL(field.form.action).pathname) {
  // It counts once, so the history of the browser is not to have it.
  history.replaceState(null, "", location.pathname);
  field.name = "link";
  field.value = secret;
  field.form.submit();
}

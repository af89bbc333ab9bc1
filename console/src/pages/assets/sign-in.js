// Signs in with the secret of a link. It stands behind '#', which browsers do not send: so no log on the way has it.
const field = document.getElementById("token");
// Without the path of a proxy, which this script is below, too.
const page = location.pathname.slice(new URL(".", document.currentScript.src).pathname.length - 1);

function followLink() {
  const secret = location.hash.slice(1);
  // Other pages show the form, too, and what stands behind '#' there is a place in them.
  if (page === "/sign-in" && secret && field) {
    // It counts once, so the history of the browser is not to have it.
    history.replaceState(null, "", location.pathname);
    field.name = "link";
    field.value = secret;
    field.form.submit();
  }
}

followLink();
// A tab that shows this page already, as after a wrong token, does not load it again for the link.
addEventListener("hashchange", followLink);

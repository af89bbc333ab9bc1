// A page that was opened from a folder may not start a worker from a file, but it may from a blob.
// website.py fills in the code of the search's worker.
if (location.protocol === "file:") {
  const code = URL.createObjectURL(new Blob([SEARCH_WORKER], { type: "text/javascript" }));
  window.Worker = class extends Worker {
    constructor() {
      super(code);
    }
  };
}

package console

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"strings"
)

// viewerScript takes a report from the console's page, and puts it into a frame that runs no script.
const viewerScript = `
addEventListener("message", (event) => {
	if (event.source === parent && event.origin === location.origin) {
		document.querySelector("iframe").srcdoc = event.data;
	}
});
`

const viewerPage = `<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Report</title>
<style>html, body, iframe { display: block; width: 100%; height: 100%; margin: 0; border: 0; background: white }</style>
<iframe sandbox title="Report"></iframe>
<script>` + viewerScript + `</script>`

// serveViewer serves the frame in which the console shows a report. A controller writes reports,
// so the frame has an origin of its own, and its policy lets a report load nothing and go nowhere.
// It differs from the console's policy in that it allows the report's inline styles.
func serveViewer(w http.ResponseWriter, r *http.Request) {
	hash := sha256.Sum256([]byte(viewerScript))
	policy := "sandbox allow-scripts; default-src 'none'; script-src 'sha256-" + base64.StdEncoding.EncodeToString(hash[:]) + "'; " +
		"style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'self'"

	w.Header().Set("Content-Security-Policy", policy)
	w.Header().Set("X-Frame-Options", "SAMEORIGIN")
	writeContent(w, r, strings.NewReader(viewerPage), contentTypeOf("viewer.html"), int64(len(viewerPage)))
}

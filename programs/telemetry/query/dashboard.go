package query

import (
	_ "embed" // the dashboard
	"io"
	"net/http"
)

// dashboard shows warren's series in Grafana.
//
//go:embed grafana-dashboard.json
var dashboard string

func serveDashboard(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, dashboard) // fails only if the caller has gone
}

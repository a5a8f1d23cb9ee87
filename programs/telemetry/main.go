package main

import (
	"net/http"
	"os"
	"runtime/debug"
	"time"

	"warren/internal/child"
	"warren/programs/telemetry/internal/outbound"
)

func main() {
	// Most of the heap is long-lived series, and the default of 100 would double it.
	debug.SetGCPercent(35)

	http.DefaultClient.Timeout = time.Minute                                        //nolint:forbidigo // shoutrrr sends with it, and takes no context
	http.DefaultClient.Transport = outbound.ReportBusy{Next: http.DefaultTransport} //nolint:forbidigo // and shows no header of an answer

	os.Exit(child.Main(serve))
}

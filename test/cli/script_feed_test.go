//go:build linux || darwin

package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"warren/internal/fakefeed"
)

// writeFeed writes a made-up feed whose newest date is some time ago:
//
//	feed kev FILE AGE CVE ...
//	feed debian FILE AGE CVE:SOURCE:FIXED ...
//
// The second is for Debian 12. "feed serve FOLDER" serves a folder on loopback, and puts its URL in $MIRROR.
func writeFeed(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) == 2 && args[0] == "serve" {
		server := httptest.NewServer(http.FileServer(http.Dir(ts.MkAbs(args[1]))))
		ts.Defer(server.Close)
		ts.Setenv("MIRROR", server.URL)
		return
	}

	usage(ts, neg, len(args) >= 3, "feed kev|debian FILE AGE ITEM ...")
	age, err := time.ParseDuration(args[2])
	ts.Check(err)
	date := time.Now().Add(-age)

	content := fakefeed.KEV(date, args[3:]...)
	if args[0] == "debian" {
		var records []fakefeed.Record
		for _, item := range args[3:] {
			fields := strings.SplitN(item, ":", 3)
			records = append(records, fakefeed.Debian12(fields[0], fields[1], fields[2]))
		}
		content = fakefeed.Zip(date, records...)
	}

	path := ts.MkAbs(args[1])
	ts.Check(os.MkdirAll(filepath.Dir(path), 0o700))
	ts.Check(os.WriteFile(path, content, 0o600))
}

package console

import (
	"context"
	"crypto/rand"
	"io"
	"mime"
	"net/http"
	"strconv"
	"time"

	"golang.org/x/time/rate"

	"warren/node/fault"
	"warren/web/console/remotefs"
)

const (
	// fetchTime is how long a download's address waits for the browser.
	fetchTime = time.Minute
	// progressEvery is how often a page hears of a download.
	progressEvery = 250 * time.Millisecond
)

// offered is a download that waits for the browser. A browser streams to disk only
// what it fetches by itself, without a bearer. So the address is the secret: it
// works once, and for the same local user as the panel.
type offered struct {
	owner int
	serve func(http.ResponseWriter) error
}

// offer gives the page an address for d and returns when it has been sent.
func (p *panel) offer(ctx context.Context, id uint64, d remotefs.Download) (skipped int, err error) {
	address := downloadPath + rand.Text()
	done := make(chan struct{})
	report := func(progress map[string]any) { p.say(map[string]any{"id": id, "progress": progress}) }
	p.server.downloads.Store(address, &offered{owner: p.owner, serve: func(w http.ResponseWriter) error {
		defer close(done)
		control := http.NewResponseController(w)
		_ = control.SetWriteDeadline(time.Time{})
		defer context.AfterFunc(ctx, func() { _ = control.SetWriteDeadline(time.Now()) })()
		attach(w.Header(), d)
		_ = control.Flush() // the next write fails too
		skipped, err = d.Send(ctx, &metered{to: w, pace: rate.Sometimes{Interval: progressEvery}, report: report})
		return err
	}})
	report(map[string]any{"url": address, "size": d.Size})
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(fetchTime):
	}
	if _, unused := p.server.downloads.LoadAndDelete(address); unused {
		return 0, downloadStopped()
	}
	<-done
	return skipped, err
}

// attach has the browser save d and never show it.
func attach(h http.Header, d remotefs.Download) {
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": d.Name}))
	h.Set("Content-Security-Policy", "default-src 'none'; sandbox allow-downloads")
	// Without a strong validator, Chromium takes a short body for a wrong length and keeps the file.
	h.Set("ETag", strconv.Quote(rand.Text()))
	if !d.Archive {
		h.Set("Content-Length", strconv.FormatInt(d.Size, 10))
	}
}

// download answers the browser's request for an offered address.
func (s *Server) download(w http.ResponseWriter, r *http.Request) {
	found, _ := s.downloads.Load(r.URL.Path)
	o, ok := found.(*offered)
	if !ok || r.Method != http.MethodGet || o.owner != ownerOf(r.Context()) || !s.downloads.CompareAndDelete(r.URL.Path, o) {
		if s.pace(w, r, false) {
			http.Error(w, "this download has ended; start it again in the console", http.StatusNotFound)
		}
		return
	}
	vouched(r.Context())
	if o.serve(w) != nil {
		panic(http.ErrAbortHandler) // an orderly end would look like a complete download
	}
}

// metered reports how much has been written to the browser.
type metered struct {
	to     io.Writer
	sent   int64
	pace   rate.Sometimes
	report func(map[string]any)
}

// Write implements io.Writer.
func (m *metered) Write(p []byte) (int, error) {
	n, err := m.to.Write(p)
	if err != nil {
		return n, downloadStopped()
	}
	m.sent += int64(n)
	m.pace.Do(func() { m.report(map[string]any{"sent": m.sent}) })
	return n, nil
}

func downloadStopped() error {
	return fault.New(fault.Unavailable, "the browser cancelled or blocked the download").Try("allow downloads for this page").Says(fault.DownloadStopped)
}

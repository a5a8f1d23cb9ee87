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
	// fetchTimeout is how long a download's URL waits for the browser to fetch it.
	fetchTimeout = time.Minute
	// progressInterval is how often the page is sent a download's progress.
	progressInterval = 250 * time.Millisecond
)

// pendingDownload is a download that waits for the browser to fetch it. A browser streams to disk
// only the URLs that it fetches by itself, and those requests carry no bearer token. So the URL is
// the secret: it works once, and only for the local user who runs the file panel's browser.
type pendingDownload struct {
	owner int
	serve func(http.ResponseWriter) error
}

// offerDownload sends the page a one-time URL for d, and waits until the browser has fetched it.
// id identifies the page's request.
func (p *panel) offerDownload(ctx context.Context, id uint64, d remotefs.Download) (deviations remotefs.Deviations, err error) {
	address := downloadPath + rand.Text()
	done := make(chan struct{})
	report := func(progress map[string]any) { p.sendJSON(map[string]any{"id": id, "progress": progress}) }

	// serve runs in the handler of the browser's request, and sets this function's results.
	p.server.downloads.Store(address, &pendingDownload{owner: p.owner, serve: func(w http.ResponseWriter) error {
		defer close(done)
		control := http.NewResponseController(w)
		_ = control.SetWriteDeadline(time.Time{})
		defer context.AfterFunc(ctx, func() { _ = control.SetWriteDeadline(time.Now()) })()

		setAttachmentHeaders(w.Header(), d)
		_ = control.Flush() // if this fails, so does the next write
		deviations, err = d.Send(ctx, &progressWriter{to: w, throttle: rate.Sometimes{Interval: progressInterval}, report: report})
		return err
	}})

	report(map[string]any{"url": address, "size": d.Size})
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(fetchTimeout):
	}

	// If the URL is gone, the browser has begun to fetch it, so wait for the end.
	if _, unused := p.server.downloads.LoadAndDelete(address); unused {
		return remotefs.Deviations{}, downloadStoppedError()
	}
	<-done
	return deviations, err
}

// setAttachmentHeaders makes the browser save d and never display it.
func setAttachmentHeaders(h http.Header, d remotefs.Download) {
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": d.Name}))
	h.Set("Content-Security-Policy", "default-src 'none'; sandbox allow-downloads")
	// Without a strong validator, Chromium blames a truncated body on a wrong Content-Length and
	// keeps the file.
	h.Set("ETag", strconv.Quote(rand.Text()))
	if !d.Archive {
		h.Set("Content-Length", strconv.FormatInt(d.Size, 10))
	}
}

// serveDownload serves the browser's request for a URL from offerDownload.
func (s *Server) serveDownload(w http.ResponseWriter, r *http.Request) {
	found, _ := s.downloads.Load(r.URL.Path)
	pending, ok := found.(*pendingDownload)
	mayFetch := ok && r.Method == http.MethodGet && pending.owner == ownerOf(r.Context())
	if !mayFetch || !s.downloads.CompareAndDelete(r.URL.Path, pending) {
		const authenticated = false
		if s.checkRateLimit(w, r, authenticated) {
			http.Error(w, "this download has ended; start it again in the console", http.StatusNotFound)
		}
		return
	}

	markAuthenticated(r.Context())
	if pending.serve(w) != nil {
		panic(http.ErrAbortHandler) // an orderly end would look like a complete download
	}
}

// progressWriter reports how much has been written to the browser.
type progressWriter struct {
	to       io.Writer
	sent     int64
	throttle rate.Sometimes
	report   func(map[string]any)
}

// Write implements io.Writer.
func (w *progressWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	if err != nil {
		return n, downloadStoppedError()
	}

	w.sent += int64(n)
	w.throttle.Do(func() { w.report(map[string]any{"sent": w.sent}) })
	return n, nil
}

// downloadStoppedError has a hint (Try), and a code by which the page translates it (Says).
func downloadStoppedError() error {
	return fault.New(fault.Unavailable, "the browser cancelled or blocked the download").Try("allow downloads for this page").Says(fault.DownloadStopped)
}

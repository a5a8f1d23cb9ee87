package feed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"time"

	"connectrpc.com/connect/v2"

	"warren/fleet/vulnerability"
	"warren/internal/destination"
)

const (
	// stallLimit is how long a server may send nothing, and downloadLimit how long one file may take.
	stallLimit    = 2 * time.Minute
	downloadLimit = 6 * time.Hour
	maxRedirects  = 5
	// indexOfMonths stands for Microsoft's list of its months where other downloads have a feed's name.
	indexOfMonths = "months"
)

// downloadError is a failure to get a file, as opposed to a fault in the file. Its text has no URL,
// since every technician may read it.
type downloadError struct{ error }

func (e downloadError) Unwrap() error { return e.error }

var errMissing = errors.New("the server does not have the file")

// messageOf returns an error's text without the code of a refusal.
func messageOf(err error) string {
	if refusal, ok := errors.AsType[*connect.Error](err); ok {
		return refusal.Message()
	}
	return err.Error()
}

// downloader gets one file at a time.
type downloader struct {
	client *http.Client
	// file is the path at which a download is kept while it is read.
	file string
	// isWanted turns false when a download is to be given up.
	isWanted func() bool
}

func newDownloader(dial func(ctx context.Context, network, address string) (net.Conn, error), file string, isWanted func() bool) *downloader {
	transport := &http.Transport{
		DialContext:         dial,
		TLSHandshakeTimeout: time.Minute,
	}
	checkRedirect := func(next *http.Request, earlier []*http.Request) error {
		if len(earlier) > maxRedirects || earlier[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
			return errors.New("the server redirects too often, or from HTTPS to HTTP")
		}
		return nil
	}
	return &downloader{client: &http.Client{Transport: transport, CheckRedirect: checkRedirect}, file: file, isWanted: isWanted}
}

// dial connects through the proxy or directly, as the node's own connections do.
func (f Fetcher) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	host, _, _ := net.SplitHostPort(address)
	if err := destination.CheckHost(host); err != nil {
		return nil, err
	}

	proxied, direct := f.Proxy.Ways(address)
	if proxied {
		conn, err = f.Proxy.Dial(ctx, address)
	}
	if conn != nil || !direct {
		return conn, err
	}

	if f.Loopback && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return nil, errors.New("this node runs with --loopback, and contacts no other machine")
	}
	dialer := net.Dialer{Timeout: time.Minute, Control: destination.Control}
	return dialer.DialContext(ctx, network, address)
}

// get downloads a file of a feed, and calls read with it.
func (d *downloader) get(ctx context.Context, url, feed string, read func(Source) error) error {
	if err := os.MkdirAll(filepath.Dir(d.file), 0o700); err != nil {
		return downloadError{err}
	}
	file, err := os.OpenFile(d.file, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return downloadError{err}
	}
	defer func() { _ = os.Remove(d.file) }() // the next download replaces it
	defer file.Close()

	size, err := d.copyTo(ctx, file, url, feed)
	if err != nil {
		return err
	}
	return read(Source{ReaderAt: file, Size: size, Now: time.Now()})
}

// copyTo writes the body at a URL to a file, and returns its size.
func (d *downloader) copyTo(ctx context.Context, file io.Writer, url, feed string) (size int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, downloadLimit)
	defer cancel()
	stall := time.AfterFunc(stallLimit, cancel)
	defer stall.Stop()

	res, err := d.request(ctx, url, feed)
	if err != nil {
		return 0, downloadError{fmt.Errorf("%s could not be downloaded: %w", path.Base(url), err)}
	}
	defer res.Body.Close()

	limit := int64(MaxText)
	if path.Ext(url) == ".zip" {
		limit = MaxArchive
	}
	for max(size, res.ContentLength) <= limit {
		if !d.isWanted() {
			return 0, downloadError{errors.New("the settings have changed")}
		}

		const step = 256 << 10
		n, err := io.CopyN(file, res.Body, step)
		size += n
		stall.Reset(stallLimit)
		if errors.Is(err, io.EOF) && size <= limit {
			return size, nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, downloadError{fmt.Errorf("the download of %s broke off: %w", path.Base(url), err)}
		}
	}
	return 0, fmt.Errorf("%s has over %d MiB", path.Base(url), limit>>20)
}

// request returns a successful response.
func (d *downloader) request(ctx context.Context, address, feed string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, errors.New("its URL is malformed")
	}
	req.Header.Set("User-Agent", "warren")
	switch feed { // Microsoft's server has both in either format
	case vulnerability.MSRC:
		req.Header.Set("Accept", "application/xml")
	case indexOfMonths:
		req.Header.Set("Accept", "application/json")
	}

	res, err := d.client.Do(req)
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if err != nil {
		return nil, fmt.Errorf("%w; check that the leading controller can reach the server", err)
	}
	if res.StatusCode == http.StatusOK {
		return res, nil
	}

	res.Body.Close()
	if res.StatusCode == http.StatusNotFound {
		return nil, errMissing
	}
	return nil, fmt.Errorf("the server answered with status %d", res.StatusCode)
}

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
	// stallTimeout is how long a server may send nothing, and downloadTimeout is how long one file
	// may take.
	stallTimeout    = 2 * time.Minute
	downloadTimeout = 6 * time.Hour
	maxRedirects    = 5
	// monthIndexFeed is passed in place of a feed's name to download Microsoft's index of months.
	monthIndexFeed = "months"
)

// downloadError is a failure to download a file, as opposed to a fault in the file's content. Its
// text contains no URL, since every technician may read it.
type downloadError struct{ error }

func (e downloadError) Unwrap() error { return e.error }

var errMissing = errors.New("the server does not have the file")

// errorMessage returns the text of err, without the status code if err is a Connect error.
func errorMessage(err error) string {
	if rpcErr, ok := errors.AsType[*connect.Error](err); ok {
		return rpcErr.Message()
	}
	return err.Error()
}

// downloader downloads one file at a time.
type downloader struct {
	client *http.Client
	// tempPath is where a download is kept while it is read.
	tempPath string
	// isWanted is called during a download, which is abandoned as soon as isWanted returns false.
	isWanted func() bool
}

func newDownloader(dial func(ctx context.Context, network, address string) (net.Conn, error), tempPath string, isWanted func() bool) *downloader {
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
	return &downloader{client: &http.Client{Transport: transport, CheckRedirect: checkRedirect}, tempPath: tempPath, isWanted: isWanted}
}

// dial connects to a feed's server, through the web proxy or directly, by the same rules as the
// node's own connections.
func (f Fetcher) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	host, _, _ := net.SplitHostPort(address)
	if err := destination.CheckHost(host); err != nil {
		return nil, err
	}

	tryProxy, tryDirect := f.Proxy.RoutesTo(address)
	if tryProxy {
		conn, err = f.Proxy.Dial(ctx, address)
	}
	if conn != nil || !tryDirect {
		return conn, err
	}

	if f.Loopback && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return nil, errors.New("this node runs with --loopback, and contacts no other machine")
	}
	dialer := net.Dialer{Timeout: time.Minute, Control: destination.Control}
	return dialer.DialContext(ctx, network, address)
}

// download saves the file at url to d.tempPath, calls read with it, and deletes it.
func (d *downloader) download(ctx context.Context, url, feed string, read func(Source) error) error {
	if err := os.MkdirAll(filepath.Dir(d.tempPath), 0o700); err != nil {
		return downloadError{err}
	}
	file, err := os.OpenFile(d.tempPath, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return downloadError{err}
	}
	defer func() { _ = os.Remove(d.tempPath) }() // if this fails, the next download overwrites the file
	defer file.Close()

	size, err := d.copyBody(ctx, file, url, feed)
	if err != nil {
		return err
	}
	return read(Source{ReaderAt: file, Size: size, Now: time.Now()})
}

// copyBody writes the response body of url to file, and returns its size.
func (d *downloader) copyBody(ctx context.Context, file io.Writer, url, feed string) (size int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	stallTimer := time.AfterFunc(stallTimeout, cancel)
	defer stallTimer.Stop()

	res, err := d.sendRequest(ctx, url, feed)
	if err != nil {
		return 0, downloadError{fmt.Errorf("%s could not be downloaded: %w", path.Base(url), err)}
	}
	defer res.Body.Close()

	limit := int64(MaxText)
	if path.Ext(url) == ".zip" {
		limit = MaxArchive
	}
	// Copy in chunks, until the file ends or its actual or announced size exceeds the limit.
	for max(size, res.ContentLength) <= limit {
		if !d.isWanted() {
			return 0, downloadError{errors.New("the settings have changed")}
		}

		const chunkSize = 256 << 10
		n, err := io.CopyN(file, res.Body, chunkSize)
		size += n
		stallTimer.Reset(stallTimeout)
		if errors.Is(err, io.EOF) && size <= limit {
			return size, nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, downloadError{fmt.Errorf("the download of %s broke off: %w", path.Base(url), err)}
		}
	}
	return 0, fmt.Errorf("%s has over %d MiB", path.Base(url), limit>>20)
}

// sendRequest sends a GET request, and returns the response if its status is 200 OK.
func (d *downloader) sendRequest(ctx context.Context, address, feed string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, errors.New("its URL is malformed")
	}
	req.Header.Set("User-Agent", "warren")
	switch feed { // Microsoft's server offers the months and their index both as XML and as JSON.
	case vulnerability.MSRC:
		req.Header.Set("Accept", "application/xml")
	case monthIndexFeed:
		req.Header.Set("Accept", "application/json")
	}

	res, err := d.client.Do(req)
	// Remove the URL from the error; see downloadError.
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		err = urlErr.Err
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

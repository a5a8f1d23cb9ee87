package landing

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"warren/internal/throttle"
	"warren/node/peertls"
)

// DownloadPath, followed by a package's SHA-256, is the URL path of a published package.
const DownloadPath = "/p/"

const (
	// One address may start downloadsAtOnce downloads, which lets an office behind one NAT install
	// and try again, and then one in each downloadGap. It never has more than downloadsAtOnce
	// running.
	downloadsAtOnce = 120
	downloadGap     = 6 * time.Second
	// maxDownloads bounds the running downloads of all addresses together.
	maxDownloads = 512
	// A download is aborted if chunkSize bytes take longer than chunkTime.
	chunkSize = 256 << 10
	chunkTime = time.Minute
)

// Downloads serves published packages to anybody.
type Downloads struct {
	open     func(sum string) (fs.File, error)
	fallback http.Handler
	limiter  throttle.Limiter[netip.Addr]

	mu      sync.Mutex
	running map[netip.Addr]int
	total   int
}

// NewDownloads returns a handler that serves the paths below DownloadPath, and passes all other
// paths to fallback. open receives untrusted text, and must fail unless that is the hash of a
// published package. It fails with fs.ErrNotExist if this machine has no copy yet.
func NewDownloads(open func(sum string) (fs.File, error), fallback http.Handler) *Downloads {
	return &Downloads{
		open: open, fallback: fallback,
		limiter: throttle.Limiter[netip.Addr]{Interval: downloadGap, Burst: downloadsAtOnce},
		running: map[netip.Addr]int{},
	}
}

func (d *Downloads) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	sum, isDownload := strings.CutPrefix(r.RequestURI, DownloadPath)
	from := peertls.SourceOf(r.RemoteAddr)
	switch {
	case !isDownload:
		d.fallback.ServeHTTP(w, r)
		return
	case r.Method != http.MethodGet:
		w.Header().Set("Allow", "GET")
		http.Error(w, "packages can only be downloaded here", http.StatusMethodNotAllowed)
		return
	case !d.limiter.Allow(from):
		w.Header().Set("Retry-After", "60")
		http.Error(w, "too many downloads from your address; try again in a minute", http.StatusTooManyRequests)
		return
	}

	if !d.acquireSlot(from) {
		http.Error(w, "too many downloads are running; try again in a minute", http.StatusServiceUnavailable)
		return
	}
	defer d.releaseSlot(from)

	switch file, err := d.open(sum); {
	case errors.Is(err, fs.ErrNotExist):
		http.Error(w, "this controller has no copy yet; try again in a minute", http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, "no such package is published; ask for a new install line", http.StatusNotFound)
	default:
		defer file.Close()
		sendFile(w, file)
	}
}

// acquireSlot counts a download as running. It returns false if too many are running already.
func (d *Downloads) acquireSlot(from netip.Addr) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.total >= maxDownloads || d.running[from] >= downloadsAtOnce {
		return false
	}

	d.total++
	d.running[from]++
	return true
}

func (d *Downloads) releaseSlot(from netip.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.total--
	d.running[from]--
	if d.running[from] == 0 {
		delete(d.running, from)
	}
}

// sendFile sends a package. It replaces the server's write deadline, which is meant for small
// pages, by a deadline for each chunk.
func sendFile(w http.ResponseWriter, file fs.File) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if info, err := file.Stat(); err == nil {
		w.Header().Set("Content-Length", strconv.FormatInt(info.Size(), 10))
	}

	for {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(chunkTime)) // on failure the server's deadline stays
		if _, err := io.CopyN(w, file, chunkSize); err != nil {
			return
		}
	}
}

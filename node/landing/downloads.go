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
)

// DownloadPath, followed by a SHA-256, is where a published package is.
const DownloadPath = "/p/"

const (
	// One address may start downloadsAtOnce downloads, which lets an office behind one NAT install
	// and try again, and then one in each downloadGap. It never has more than that running.
	downloadsAtOnce = 120
	downloadGap     = 6 * time.Second
	// maxDownloads run at a time, from all addresses.
	maxDownloads = 512
	// A download ends where chunkSize bytes take longer than chunkTime.
	chunkSize = 256 << 10
	chunkTime = time.Minute
)

// Downloads serves published packages to anybody.
type Downloads struct {
	open   func(sum string) (fs.File, error)
	others http.Handler
	rates  rates

	mu      sync.Mutex
	running map[netip.Addr]int
	total   int
}

// NewDownloads answers below DownloadPath, and leaves all other paths to others. open gets a
// stranger's text. It fails unless that is the hash of a published package, and with fs.ErrNotExist
// where this machine has no copy yet.
func NewDownloads(open func(sum string) (fs.File, error), others http.Handler) *Downloads {
	return &Downloads{
		open: open, others: others,
		rates:   rates{gap: downloadGap, burst: downloadsAtOnce},
		running: map[netip.Addr]int{},
	}
}

func (d *Downloads) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	sum, ours := strings.CutPrefix(r.RequestURI, DownloadPath)
	switch {
	case !ours:
		d.others.ServeHTTP(w, r)
		return
	case r.Method != http.MethodGet:
		w.Header().Set("Allow", "GET")
		http.Error(w, "packages can only be downloaded here", http.StatusMethodNotAllowed)
		return
	case !d.rates.allow(r.RemoteAddr):
		w.Header().Set("Retry-After", "60")
		http.Error(w, "too many downloads from your address; try again in a minute", http.StatusTooManyRequests)
		return
	}
	from := sourceOf(r.RemoteAddr)
	if !d.begin(from) {
		http.Error(w, "too many downloads are running; try again in a minute", http.StatusServiceUnavailable)
		return
	}
	defer d.end(from)
	switch file, err := d.open(sum); {
	case errors.Is(err, fs.ErrNotExist):
		http.Error(w, "this controller has no copy yet; try again in a minute", http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, "no such package is published; ask for a new install line", http.StatusNotFound)
	default:
		defer file.Close()
		send(w, file)
	}
}

// begin counts a download as running, and returns false if there is no room for it.
func (d *Downloads) begin(from netip.Addr) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.total >= maxDownloads || d.running[from] >= downloadsAtOnce {
		return false
	}
	d.total++
	d.running[from]++
	return true
}

func (d *Downloads) end(from netip.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.total--
	d.running[from]--
	if d.running[from] == 0 {
		delete(d.running, from)
	}
}

// send replaces the server's deadline, which is for small pages, by one for each chunk.
func send(w http.ResponseWriter, file fs.File) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if info, err := file.Stat(); err == nil {
		w.Header().Set("Content-Length", strconv.FormatInt(info.Size(), 10))
	}
	for {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(chunkTime)) // else the server's stays
		if _, err := io.CopyN(w, file, chunkSize); err != nil {
			return
		}
	}
}

package store

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"sync"

	"warren/programs/telemetry/internal/peers"
)

// What controllers ask of each other, always by POST.
const (
	changesPath  = "/peer/series/changes"  // gives a changeList
	missingPath  = "/peer/series/missing"  // takes holdings, gives frames
	writePath    = "/peer/series/write"    // takes a remote write
	progressPath = "/peer/series/progress" // gives marks

	maxFrameBytes = 64 << 20
)

// Register adds what other controllers ask to mux. The node lets nobody else
// reach these paths.
func (s *Store) Register(mux *http.ServeMux) {
	handle := func(path string, answer func(io.Writer, *http.Request) error) {
		mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
			if err := answer(w, r); err != nil {
				s.cfg.Log.Debug("controller was not answered", "err", err)
				panic(http.ErrAbortHandler) // half of the answer may have gone out
			}
		})
	}
	handle(changesPath, func(w io.Writer, _ *http.Request) error {
		v := s.view.Load()
		return json.NewEncoder(w).Encode(changeList{Now: s.now(), Oldest: s.oldest(), Machines: v.ids, Devices: v.deviceIDs(), Versions: s.changes.since(s.horizon())})
	})
	handle(progressPath, func(w io.Writer, _ *http.Request) error { return json.NewEncoder(w).Encode(s.progress.get()) })
	handle(writePath, func(_ io.Writer, r *http.Request) error {
		if _, err := s.write(r.Context(), r.Body); !errors.Is(err, ErrRejected) {
			return err
		}
		return nil
	})
	handle(missingPath, func(w io.Writer, r *http.Request) error {
		var theirs holdings
		if err := into(&theirs)(r.Body); err != nil {
			return err
		}
		return s.sendMissing(r.Context(), w, theirs)
	})
}

// into reads JSON into v.
func into(v any) func(io.Reader) error { return peers.JSON(v, maxFrameBytes) }

func discard(io.Reader) error { return nil }

// writeFrame writes series of one owner: a length in four bytes, then a remote
// write request. A frame without series ends the answer.
func writeFrame(w io.Writer, runs []run) error {
	body, err := encodeRuns(runs)
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
	return err
}

func readFrame(r io.Reader) ([]run, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(r, min(int64(size), maxFrameBytes)))
	if err != nil {
		return nil, err
	}
	return decodeRuns(body, maxFrameBytes)
}

// window is the period that controllers compare at a time.
const window = 2 * hour

// changeList tells another controller which windows are worth comparing.
type changeList struct {
	Now      int64    `json:"now"`
	Oldest   int64    `json:"oldest"`
	Machines []string `json:"machines"`
	// Devices are those without an agent.
	Devices []string `json:"devices,omitempty"`
	// Versions, by the start of a window, change with each write to it. Windows
	// that have long been quiet have none.
	Versions map[int64]int64 `json:"versions"`
}

// changes keeps the versions of windows.
type changes struct {
	mu       sync.Mutex
	latest   int64
	versions map[int64]int64
}

// start counts as a change of all that outboxes may have brought just before it.
func (c *changes) start(now int64) {
	c.latest = now << 16
	c.versions = map[int64]int64{}
	c.touch(now-4*day, now)
}

func (c *changes) touch(from, to int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest++
	for w := from - from%window; w <= to; w += window {
		c.versions[w] = c.latest
	}
}

func (c *changes) since(horizon int64) map[int64]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.versions, func(w, _ int64) bool { return w+window < horizon })
	return maps.Clone(c.versions)
}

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

// The paths at which controllers call each other, always by POST.
const (
	changesPath  = "/peer/series/changes"  // returns a changeList
	missingPath  = "/peer/series/missing"  // takes holdings, returns frames with the missing samples
	writePath    = "/peer/series/write"    // takes a remote write request
	progressPath = "/peer/series/progress" // returns a forwardProgress

	maxFrameBytes = 64 << 20
)

// Register adds the handlers that other controllers call to mux. The node lets nobody else reach
// these paths.
func (s *Store) Register(mux *http.ServeMux) {
	handle := func(path string, answer func(io.Writer, *http.Request) error) {
		mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
			if err := answer(w, r); err != nil {
				s.cfg.Log.Debug("controller was not answered", "err", err)
				panic(http.ErrAbortHandler) // part of the answer may have been sent already
			}
		})
	}

	handle(changesPath, func(w io.Writer, _ *http.Request) error {
		v := s.view.Load()
		return json.NewEncoder(w).Encode(changeList{Now: s.now(), Oldest: s.oldestTime(), Machines: v.machineIDs, Devices: v.deviceIDs(), Versions: s.versions.pruneAndClone(s.retentionHorizon())})
	})
	handle(progressPath, func(w io.Writer, _ *http.Request) error { return json.NewEncoder(w).Encode(s.progress.clone()) })
	handle(writePath, func(_ io.Writer, r *http.Request) error {
		// Rejected samples are no error here, since sending them again would not help.
		if _, err := s.storeRequest(r.Context(), r.Body); !errors.Is(err, ErrRejected) {
			return err
		}
		return nil
	})
	handle(missingPath, func(w io.Writer, r *http.Request) error {
		var theirs holdings
		if err := jsonInto(&theirs)(r.Body); err != nil {
			return err
		}
		return s.sendMissing(r.Context(), w, theirs)
	})
}

// jsonInto returns a function that decodes a JSON body into v.
func jsonInto(v any) func(io.Reader) error { return peers.DecodeJSON(v, maxFrameBytes) }

func ignoreBody(io.Reader) error { return nil }

// writeFrame writes series of one owner as a frame: a four-byte length, followed by a remote write
// request. A frame without series ends the answer.
func writeFrame(w io.Writer, runs []sampleRun) error {
	body, err := encodeRuns(runs)
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
	return err
}

func readFrame(r io.Reader) ([]sampleRun, error) {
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

// windowLength is the length of the periods, called windows, in which controllers compare samples.
const windowLength = 2 * hour

// changeList tells another controller which windows are worth comparing.
type changeList struct {
	// Now is the sender's clock, and Oldest is the time from which the sender has samples.
	Now    int64 `json:"now"`
	Oldest int64 `json:"oldest"`
	// Machines and Devices hold the IDs of the members and of the devices without an agent.
	Machines []string `json:"machines"`
	Devices  []string `json:"devices,omitempty"`
	// Versions maps a window's start time to a number that changes with each write to the window. A
	// window that has not been written to for a long time has no entry.
	Versions map[int64]int64 `json:"versions"`
}

// windowVersions gives a window a new version whenever samples are written to it.
type windowVersions struct {
	mu      sync.Mutex
	latest  int64
	byStart map[int64]int64
}

// initialise marks the last four days as changed, because outboxes may have delivered samples of
// that period just before the program started.
func (v *windowVersions) initialise(now int64) {
	// Starting from the clock keeps new versions above those from before the restart.
	v.latest = now << 16
	v.byStart = map[int64]int64{}
	v.markChanged(now-4*day, now)
}

func (v *windowVersions) markChanged(from, to int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.latest++
	for start := from - from%windowLength; start <= to; start += windowLength {
		v.byStart[start] = v.latest
	}
}

// pruneAndClone forgets the windows that end before horizon, and returns the versions of the
// others.
func (v *windowVersions) pruneAndClone(horizon int64) map[int64]int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.byStart, func(start, _ int64) bool { return start+windowLength < horizon })
	return maps.Clone(v.byStart)
}

package history

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/telemetry/internal/peers"
)

const (
	indexPath    = "/peer/history/index"
	dayPath      = "/peer/history/day/"
	fillInterval = 15 * time.Minute
	// peerTimeout bounds one request to another controller.
	peerTimeout = time.Minute
)

// peerDay identifies one day's file on another controller.
type peerDay struct {
	peer string
	date date
}

// serveIndex saves the unsaved data, and answers with the digest of each day's file.
func (h *History) serveIndex(w http.ResponseWriter, _ *http.Request) {
	h.recordUntilNow()
	h.saveDays()

	index := map[date]string{}
	h.filesMu.Lock()
	for _, d := range h.savedDates() {
		index[d] = h.fileDigest(d)
	}
	h.filesMu.Unlock()

	_ = json.NewEncoder(w).Encode(index) // on failure, the peer asks again
}

// serveDay answers with one day's file.
func (h *History) serveDay(w http.ResponseWriter, r *http.Request) {
	if d := date(r.PathValue("date")); d.isValid() {
		http.ServeFile(w, r, h.filePath(d))
		return
	}
	http.NotFound(w, r)
}

// Fill copies the other controllers' history from the day of since onwards, the newest day first.
// It merges each day whose file differs from this controller's. It skips a controller that does not
// answer.
func (h *History) Fill(ctx context.Context, since time.Time) {
	roster := h.Roster()
	for _, peer := range roster.GetControllers() {
		if h.cfg.Peers == nil || peer == roster.GetSelf() || roster.Machine(peer).GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE {
			continue
		}
		if err := h.fillFromPeer(ctx, peer, dateOf(max(0, since.Unix()))); err != nil {
			h.log.Debug("the history of another controller was not copied", "peer", peer, "err", err)
		}
	}
}

// fillFromPeer merges one controller's files from the date oldest onwards. It ignores damaged
// files.
func (h *History) fillFromPeer(ctx context.Context, peer string, oldest date) error {
	var peerDigests map[date]string
	if err := peers.Post(ctx, h.cfg.Peers, peer, indexPath, nil, peerTimeout, peers.DecodeJSON(&peerDigests, 1<<20)); err != nil {
		return err
	}
	if dates := h.savedDates(); len(dates) >= keepDays { // an older file would be removed at once
		oldest = max(oldest, dates[0])
	}

	for _, d := range slices.Backward(slices.Sorted(maps.Keys(peerDigests))) {
		h.filesMu.Lock()
		// Skip a file that is too old, that has not changed since it was last merged, or that
		// equals this controller's.
		skip := !d.isValid() || d < oldest || peerDigests[d] == h.mergedDigests[peerDay{peer, d}] || peerDigests[d] == h.fileDigest(d)
		h.filesMu.Unlock()
		if skip {
			continue
		}

		err := peers.Post(ctx, h.cfg.Peers, peer, dayPath+string(d), nil, peerTimeout, func(r io.Reader) error {
			file, err := io.ReadAll(io.LimitReader(r, maxFileBytes))
			if err != nil {
				return err
			}
			if day, decodeErr := decodeDay(file, nil); decodeErr == nil {
				return h.Merge(string(d), day)
			}
			return nil
		})
		if err != nil {
			return err
		}

		h.filesMu.Lock()
		h.mergedDigests[peerDay{peer, d}] = peerDigests[d]
		h.filesMu.Unlock()
	}
	return nil
}

// Merge adds another controller's record of a day to that day's file. name is the date, such as
// "2026-11-03".
func (h *History) Merge(name string, day *Day) error {
	h.filesMu.Lock()
	defer h.filesMu.Unlock()
	return h.mergeIntoFile(date(name), day)
}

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
	indexPath = "/peer/history/index"
	dayPath   = "/peer/history/day/"
	fillEvery = 15 * time.Minute
	// peerWait bounds one request to another controller.
	peerWait = time.Minute
)

type peerDay struct {
	peer string
	date date
}

// serveIndex answers with the digest of each day's file, after saving what is new.
func (h *History) serveIndex(w http.ResponseWriter, _ *http.Request) {
	h.catchUp()
	h.save()
	index := map[date]string{}
	h.files.Lock()
	for _, d := range h.dates() {
		index[d] = h.digest(d)
	}
	h.files.Unlock()
	_ = json.NewEncoder(w).Encode(index) // the peer asks again
}

func (h *History) serveDay(w http.ResponseWriter, r *http.Request) {
	if d := date(r.PathValue("date")); d.valid() {
		http.ServeFile(w, r, h.path(d))
		return
	}
	http.NotFound(w, r)
}

// Fill merges the days since a time that the other controllers know differently, the newest first.
// It passes over a controller that does not answer.
func (h *History) Fill(ctx context.Context, since time.Time) {
	roster := h.Roster()
	for _, peer := range roster.GetControllers() {
		if h.cfg.Peers == nil || peer == roster.GetSelf() || roster.Machine(peer).GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE {
			continue
		}
		if err := h.fillFrom(ctx, peer, dateOf(max(0, since.Unix()))); err != nil {
			h.log.Debug("the history of another controller was not copied", "peer", peer, "err", err)
		}
	}
}

func (h *History) fillFrom(ctx context.Context, peer string, oldest date) error {
	var index map[date]string
	if err := peers.Post(ctx, h.cfg.Peers, peer, indexPath, nil, peerWait, peers.JSON(&index, 1<<20)); err != nil {
		return err
	}
	if all := h.dates(); len(all) >= keepDays { // what is older would be removed at once
		oldest = max(oldest, all[0])
	}
	for _, d := range slices.Backward(slices.Sorted(maps.Keys(index))) {
		h.files.Lock()
		skip := !d.valid() || d < oldest || index[d] == h.merged[peerDay{peer, d}] || index[d] == h.digest(d)
		h.files.Unlock()
		if skip {
			continue
		}
		err := peers.Post(ctx, h.cfg.Peers, peer, dayPath+string(d), nil, peerWait, func(r io.Reader) error {
			file, err := io.ReadAll(io.LimitReader(r, maxFile))
			if err != nil {
				return err
			}
			if theirs, damaged := decode(file, nil); damaged == nil {
				return h.Merge(string(d), theirs)
			}
			return nil
		})
		if err != nil {
			return err
		}
		h.files.Lock()
		h.merged[peerDay{peer, d}] = index[d]
		h.files.Unlock()
	}
	return nil
}

// Merge adds what another controller knows of a day, such as "2026-11-03", to its file.
func (h *History) Merge(name string, day *Day) error {
	h.files.Lock()
	defer h.files.Unlock()
	return h.store(date(name), day)
}

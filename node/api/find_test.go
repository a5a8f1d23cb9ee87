package api

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"warren/internal/waittest"
	"warren/node/fault"
)

// Two machines whose NodeIDs begin alike, found by trying: d626aa34...
const (
	oneTwin   = "15630"
	otherTwin = "129218"
)

func TestFindDevice(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	cam := w.device("cam", "cam")
	one, other := w.device("twin-1", oneTwin), w.device("twin-2", otherTwin)
	old := w.device("kiosk", "kiosk before")
	w.revokeNode(old)
	kiosk := w.device("kiosk", "kiosk")
	gone := w.device("gone", "gone")
	w.revokeNode(gone)
	log := w.log()
	common := one.ID.String()[:8]
	if common != other.ID.String()[:8] {
		t.Fatal("the twins are none")
	}

	for word, want := range map[string]string{
		"cam": "cam", "CAM": "cam", " cam\n": "cam",
		"cam." + log.Name() + ".internal": "cam",
		cam.ID.String():                   "cam", cam.ID.String()[:8]: "cam", strings.ToUpper(cam.ID.String()[:12]): "cam",
		cam.IPv4.String(): "cam", log.Mesh().Address(cam.ID).String(): "cam",
		one.ID.String(): "twin-1", other.ID.String()[:14]: "twin-2",
		"kiosk": kiosk.ID.String(), old.ID.String(): old.ID.String(),
		"gone": "gone", // found, so that it can be said that it was revoked
	} {
		d, err := FindDevice(log, word)
		if err != nil || d.Name != want && d.ID.String() != want {
			t.Errorf("%q: %s %s, %v; want %s", word, d.Name, d.ID, err, want)
		}
	}
	for word, want := range map[string]string{
		"":                    `warren: no device "" in this mesh; try: warren devices`,
		"ca":                  `warren: no device "ca" in this mesh; try: warren devices; an ID needs at least 8 characters`,
		cam.ID.String()[:7]:   `warren: no device "` + cam.ID.String()[:7] + `" in this mesh; try: warren devices; an ID needs at least 8 characters`,
		"nosuchdevice":        `warren: no device "nosuchdevice" in this mesh; try: warren devices`,
		"cam.other.internal":  `warren: no device "cam.other.internal" in this mesh; try: warren devices`,
		"ffffffff":            `warren: no device "ffffffff" in this mesh; try: warren devices`,
		"10.99.255.254":       `warren: no device "10.99.255.254" in this mesh; try: warren devices`,
		gone.IPv4.String():    `warren: no device "` + gone.IPv4.String() + `" in this mesh; try: warren devices`,
		cam.ID.String() + "0": `warren: no device "` + cam.ID.String() + `0" in this mesh; try: warren devices`,
	} {
		_, err := FindDevice(log, word)
		if got := fault.Format(err); got != want || fault.KindOf(err) != fault.NotFound {
			t.Errorf("%q: %s (%s), want %s", word, got, fault.KindOf(err), want)
		}
	}
	_, err := FindDevice(log, common)
	if got, want := fault.Format(err), `warren: "`+common+`" matches 2 devices; try: warren devices, then use more of the ID`; got != want || fault.KindOf(err) != fault.Conflict {
		t.Errorf("%s: %s, want %s", common, got, want)
	}
	// Were one of them revoked, what is meant is still not plain.
	w.revokeNode(other)
	if _, err := FindDevice(w.log(), common); fault.KindOf(err) != fault.Conflict {
		t.Errorf("one of two was revoked: %v", err)
	}
}

func TestWhatASessionStandsOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	cam := w.device("cam", "cam")
	r, ctx := w.local.Joined.Load(), by(t.Context(), 0)
	w.meets(cam)
	if err := r.stands(ctx, cam); err != nil {
		t.Fatal(err)
	}
	w.meets()
	if err := r.stands(ctx, cam); fault.KindOf(err) != fault.Denied || !strings.Contains(err.Error(), "policy") {
		t.Errorf("without a peer: %v", err)
	}
	hub, _ := w.log().Device(r.Self)
	if err := r.stands(ctx, hub); err != nil {
		t.Errorf("this machine itself needs no tunnel: %v", err)
	}
	w.plan.Silent = append(w.plan.Silent, cam.ID)
	if err := r.stands(ctx, cam); err != nil {
		t.Errorf("a machine that has yet to state its keys anew: %v", err)
	}

	ended := make(chan error, 1)
	go func() { ended <- r.lapse(ctx, cam) }()
	w.revokeNode(cam)
	select {
	case err := <-ended:
		if want := `device "cam" was revoked`; err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	case <-time.After(waittest.Patience):
		t.Error("a revocation ends no session")
	}
}

func TestAddressesAreIPv6First(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	cam := w.device("cam", "cam")
	got := addresses(w.log(), cam)
	if diff := cmp.Diff([]string{w.log().Mesh().Address(cam.ID).String(), cam.IPv4.String()}, got); diff != "" {
		t.Error(diff)
	}
}

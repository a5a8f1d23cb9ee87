package directory_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

// Two machines whose NodeIDs begin alike, found by trying: d626aa34...
const (
	oneTwin   = "15630"
	otherTwin = "129218"
)

func TestFindDevice(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	cam := w.Device("cam", "cam")
	one, other := w.Device("twin-1", oneTwin), w.Device("twin-2", otherTwin)
	old := w.Device("kiosk", "kiosk before")
	w.RevokeNode(old)
	kiosk := w.Device("kiosk", "kiosk")
	gone := w.Device("gone", "gone")
	w.RevokeNode(gone)
	log := w.Log()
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
		d, err := directory.Find(log.Unfiltered(), word)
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
		_, err := directory.Find(log.Unfiltered(), word)
		if got := fault.Format(err); got != want || fault.KindOf(err) != fault.NotFound {
			t.Errorf("%q: %s (%s), want %s", word, got, fault.KindOf(err), want)
		}
	}
	_, err := directory.Find(log.Unfiltered(), common)
	if got, want := fault.Format(err), `warren: "`+common+`" matches 2 devices; try: warren devices, then use more of the ID`; got != want || fault.KindOf(err) != fault.Conflict {
		t.Errorf("%s: %s, want %s", common, got, want)
	}
	// Were one of them revoked, what is meant is still not plain.
	w.RevokeNode(other)
	if _, err := directory.Find(w.Log().Unfiltered(), common); fault.KindOf(err) != fault.Conflict {
		t.Errorf("one of two was revoked: %v", err)
	}
}

func TestAddressesAreIPv6First(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	cam := w.Device("cam", "cam")
	got := directory.Addresses(w.Log(), cam)
	if diff := cmp.Diff([]string{w.Log().Mesh().Address(cam.ID).String(), cam.IPv4.String()}, got); diff != "" {
		t.Error(diff)
	}
}

func TestPrivateDevice(t *testing.T) {
	t.Parallel()
	d := trust.Device{Name: "laptop", Ownership: warrenv1.Ownership_OWNERSHIP_BYOD}
	for verb, refused := range map[string]bool{"shell": true, "files": true, "view": false, "control": false} {
		if err := directory.CheckPrivate(d, verb); (err != nil) != refused {
			t.Errorf("%s on a private device: %v", verb, err)
		}
		if err := directory.CheckPrivate(trust.Device{Name: "kiosk"}, verb); err != nil {
			t.Errorf("%s on a managed device: %v", verb, err)
		}
	}
}

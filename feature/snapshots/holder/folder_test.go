package holder

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
	"warren/mesh/identity"
	"warren/node/host/hosttest"
	"warren/node/peertls"
)

func TestWhoMayHoldABackup(t *testing.T) {
	for name, machine := range map[string]trust.Device{
		"private":      {Ownership: warrenv1.Ownership_OWNERSHIP_BYOD},
		"time-limited": {Final: true},
		"unconfirmed":  {Unconfirmed: true},
		"revoked":      {Revoked: true},
		"stock client": {Client: &trust.Client{}},
	} {
		if Eligible(machine) {
			t.Errorf("a machine that is %s may hold one", name)
		}
	}
}

func TestTheReceivedBackupAndOneMoreStay(t *testing.T) {
	for received, want := range map[string][]string{"d": {"a", "b"}, "b": {"c", "d"}, "a": {"c", "d"}, "gone": nil} {
		if got := supersededNames([]string{"a", "b", "c", "d"}, received); !slices.Equal(got, want) {
			t.Errorf("after %s: %v are deleted, want %v", received, got, want)
		}
	}
}

func TestAFolderTakesOnlyAControllersWholeBackup(t *testing.T) {
	w := hosttest.New(t)
	web := w.Device("web", "web")
	guest := w.Device("guest", "guest", func(r *warrenv1.DeviceRecord) { r.Final = true })
	name := member.CopyName(time.Now(), "hub")
	sum := backend.Sum([]byte("backup"))

	for what, c := range map[string]struct {
		from, to  identity.NodeID
		file, sum string
		length    int64
		taken     bool
	}{
		"from a controller":         {w.Self, web.ID, name, sum, 6, true},
		"from another member":       {guest.ID, web.ID, name, sum, 6, false},
		"to a time-limited machine": {w.Self, guest.ID, name, sum, 6, false},
		"under another name":        {w.Self, web.ID, "..%2Fnode.key", sum, 6, false},
		"altered":                   {w.Self, web.ID, name, backend.Sum(nil), 6, false},
		"cut short":                 {w.Self, web.ID, name, sum, 7, false},
		"too large":                 {w.Self, web.ID, name, sum, 1 << 50, false},
	} {
		folder := &Folder{Dir: t.TempDir() + "/held", IndexFile: t.TempDir() + "/index", Self: c.to, Trust: w.Log}
		mux := http.NewServeMux()
		mux.Handle(Path+"{file}", folder)
		req := httptest.NewRequestWithContext(peertls.WithPeer(t.Context(), peertls.Peer{ID: c.from}), http.MethodPut, Path+c.file, strings.NewReader("backup"))
		req.ContentLength = c.length
		req.Header.Set(member.SumHeader, c.sum)
		answer := httptest.NewRecorder()
		mux.ServeHTTP(answer, req)

		if accepted, stored := answer.Code == http.StatusOK, folder.List().Newest != ""; accepted != c.taken || stored != c.taken {
			t.Errorf("a backup %s: accepted %v, stored %v: %s", what, accepted, stored, answer.Body)
		}
	}
}

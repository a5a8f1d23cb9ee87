package feed

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/vulnerability"
)

const day = 24 * time.Hour

// controller is a Store with a roster and a date of its own.
type controller struct {
	*Store
	t      *testing.T
	now    time.Time
	roster atomic.Pointer[fleet.Roster]
	peers  fakeNetwork
}

// fakeNetwork hands requests to the handler of their host.
type fakeNetwork map[string]http.Handler

func (n fakeNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	if n[r.URL.Host] == nil {
		return nil, errors.New("it is down")
	}
	answer := httptest.NewRecorder()
	n[r.URL.Host].ServeHTTP(answer, r.Clone(r.Context()))
	return answer.Result(), nil
}

func newController(t *testing.T) *controller {
	t.Helper()
	return openController(t, "a", t.TempDir(), fakeNetwork{})
}

func openController(t *testing.T, name, dir string, peers fakeNetwork) *controller {
	t.Helper()
	c := &controller{t: t, now: time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC), peers: peers}
	c.roster.Store(fleet.NewRoster(&fleetv1.Roster{Self: name, Controllers: []string{"a", "b"}}))
	c.Store = Open(Config{Dir: dir, Roster: c.roster.Load, Peers: &http.Client{Transport: peers}, Changed: func(*vulnerability.Feeds) {}, Log: slog.New(slog.DiscardHandler)})
	_, peers[name] = c.PeerHandler()
	return c
}

func (c *controller) configure(settings *fleetv1.FeedSettings) {
	body, err := proto.Marshal(settings)
	if err != nil {
		c.t.Fatal(err)
	}
	old := c.roster.Load()
	documents := []*fleetv1.Document{{Kind: fleet.FeedsDocument, Body: body}}
	c.roster.Store(fleet.NewRoster(&fleetv1.Roster{Self: old.GetSelf(), Controllers: old.GetControllers(), Documents: documents}))
}

func (c *controller) tryImport(content []byte, force bool) error {
	parts, err := Reduce(c.t.Context(), Source{ReaderAt: bytes.NewReader(content), Size: int64(len(content)), Now: c.now})
	for _, part := range parts {
		_, refusal := c.Put(part, force, c.now)
		err = cmp.Or(err, refusal)
	}
	return err
}

func (c *controller) imports(files ...[]byte) {
	c.t.Helper()
	for _, content := range files {
		if err := c.tryImport(content, false); err != nil {
			c.t.Fatal(err)
		}
	}
}

// report has one machine with an inventory, which was seen a moment ago.
func (c *controller) report(inventory *fleetv1.Inventory, filter *fleetv1.VulnerabilityFilter) *fleetv1.VulnerabilityReport {
	c.t.Helper()
	feeds := c.feeds.Load()
	machine := vulnerability.Machine{Summary: &fleetv1.DeviceSummary{Inventory: inventory, LastSeen: c.now.UnixMilli()}, Assessment: feeds.Assess(inventory)}
	report, err := feeds.Report([]vulnerability.Machine{machine}, filter, c.now)
	if err != nil {
		c.t.Fatal(err)
	}
	return report
}

// finds checks all findings of a machine, each given as "CVE SOURCE STATE FIXED", and returns the machine's row.
func (c *controller) finds(inventory *fleetv1.Inventory, want ...string) *fleetv1.MachineVulnerabilities {
	c.t.Helper()
	report := c.report(inventory, &fleetv1.VulnerabilityFilter{All: true})
	var got []string
	for _, f := range report.GetFindings() {
		got = append(got, strings.TrimSpace(fmt.Sprint(f.GetCve(), " ", f.GetSource(), " ", f.GetState(), " ", f.GetFixed())))
	}
	if diff := gocmp.Diff(want, got, cmpopts.SortSlices(strings.Compare)); diff != "" {
		c.t.Errorf("the findings (-want +got):\n%s", diff)
	}
	return report.GetMachines()[0]
}

// findsNothing checks that a machine is known to have no finding.
func (c *controller) findsNothing(inventory *fleetv1.Inventory) {
	c.t.Helper()
	if m := c.finds(inventory); m.GetUnknown() != "" || m.Open == nil {
		c.t.Errorf("the machine is not known to be clean: %v", m)
	}
}

// isUnknown checks that a machine has no finding and no count, and why.
func (c *controller) isUnknown(inventory *fleetv1.Inventory, why string) {
	c.t.Helper()
	if m := c.finds(inventory); !strings.Contains(m.GetUnknown(), why) || m.Open != nil || m.Fixable != nil || m.Exploited != nil {
		c.t.Errorf("the machine should be unknown because %q, and is %v", why, m)
	}
}

func linux(name, version string, packages ...*fleetv1.InstalledPackage) *fleetv1.Inventory {
	return &fleetv1.Inventory{Os: &fleetv1.OperatingSystem{Name: name, Version: version}, Packages: packages, HasPackageSources: true}
}

func debian(packages ...*fleetv1.InstalledPackage) *fleetv1.Inventory {
	return linux("debian", "12.5", packages...)
}

// installed returns a package that is built from a source of the same version.
func installed(name, source, version string) *fleetv1.InstalledPackage {
	return &fleetv1.InstalledPackage{Name: name, Source: source, Version: version}
}

// running makes the first package of a machine its running kernel.
func running(inventory *fleetv1.Inventory) *fleetv1.Inventory {
	p := inventory.GetPackages()[0]
	version, _, _ := strings.Cut(p.GetVersion(), ", ")
	inventory.RunningKernel = &fleetv1.RunningKernel{Package: p.GetName(), Source: p.GetSource(), SourceVersion: version, Foreign: p.GetForeign()}
	return inventory
}

// windows takes a version with its revision.
func windows(name, version string) *fleetv1.Inventory {
	return &fleetv1.Inventory{Os: &fleetv1.OperatingSystem{
		Name: "windows", PrettyName: name, Kernel: version, Version: version[:strings.LastIndex(version, ".")], Arch: "amd64",
	}}
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := gocmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

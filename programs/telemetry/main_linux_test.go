package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/rpc"
	"warren/internal/testing/needtest"
	"warren/internal/testing/telemetrytest"
	"warren/internal/testing/waittest"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "--dir" {
		main()
		return
	}
	os.Exit(m.Run())
}

// program is the real one, with the test in the place of its node.
type program struct {
	*telemetrytest.Server
	t *testing.T
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, dir string, wrapper ...string) program {
	args := append(wrapper, os.Args[0])
	s, err := telemetrytest.Program(waittest.Context(t), exec.Command(args[0], args[1:]...), dir)
	must(t, err)
	t.Cleanup(s.Kill)
	p := program{s, t}
	p.apply()
	return p
}

// apply sends the roster, and gives the problems.
func (p program) apply(documents ...*fleetv1.Document) string {
	res, err := fleetv1connect.NewRosterServiceClient(rpc.Client(p, p.URL)).Apply(p.t.Context(), &fleetv1.Roster{
		Self: "01", Leader: "01", Controllers: []string{"01"}, Documents: documents,
		Machines: []*fleetv1.Machine{
			{Id: "01", Name: "web", Site: "oslo", Presence: fleetv1.Presence_PRESENCE_ONLINE},
			{Id: "02", Name: "vault", Customer: "bank", Presence: fleetv1.Presence_PRESENCE_ONLINE},
		},
		Readers: []*fleetv1.Reader{{Node: "0a", Name: "ann", Admin: true, All: true}, {Node: "0b", Name: "tom", Machines: []string{"01"}}},
	})
	must(p.t, err)
	return strings.Join(res.GetProblems(), "\n")
}

// deliver sends some of the readings 1 to newest, which are a minute apart.
func (p program) deliver(node string, first, last, newest uint64, more ...fleet.Sample) (uint64, error) {
	batch := &fleetv1.Batch{Node: node, Lane: string(fleet.Samples), Stream: 1}
	for i := first; i <= last; i++ {
		body := series.Encode(append(more, fleet.Sample{Name: series.Load1, Value: float64(i)}))
		batch.Entries = append(batch.Entries, &fleetv1.Entry{Sequence: i, AgeMs: (newest - i) * 60_000, Body: body})
	}
	receipt, err := fleetv1connect.NewDeliveryServiceClient(rpc.Client(p, p.URL)).Deliver(p.t.Context(), batch)
	return receipt.GetSequence(), err
}

// want checks that the answer at a path, or its status and error, has some text.
func (p program) want(path, part string) {
	p.t.Helper()
	if got := fmt.Sprint(p.Get(p.t.Context(), path)); !strings.Contains(got, part) {
		p.t.Errorf("%.100s gave %s, want %s", path, got, part)
	}
}

const loadCount = "/api/v1/query?query=count_over_time(warren_load1[5d]offset-1m)"

func TestEverySampleOnceThroughKills(t *testing.T) {
	const newest = 72 * 60
	dir := t.TempDir()
	var acknowledged uint64
	for _, killAt := range []uint64{1000, 2500, newest - 30} {
		p := start(t, dir)
		held, err := p.deliver("01", 1, 0, newest)
		if err != nil || held < acknowledged {
			t.Fatalf("%d entries were acknowledged, %d are held: %v", acknowledged, held, err)
		}
		for err == nil {
			acknowledged = held
			if held >= killAt {
				go p.Cmd.Process.Kill() // while the next batch is on its way
			}
			held, err = p.deliver("01", held+1, min(held+130, newest), newest)
		}
		p.Kill()
	}
	p := start(t, dir)
	_, err := p.deliver("01", 1, newest, newest)
	must(t, err)
	p.want(loadCount, `"4320"`)
	must(t, p.Stop())
}

func TestAFullDiskIsReportedAndOutlived(t *testing.T) {
	needtest.Root(t)
	dir := t.TempDir()
	p := start(t, dir, "unshare", "--mount", "sh", "-c", `mount -t tmpfs -o size=24m tmpfs "$2" && exec "$0" "$@"`)
	_, err := p.deliver("01", 1, 5, 10)
	must(t, err)
	ballast := fmt.Sprintf("/proc/%d/root%s/ballast", p.Cmd.Process.Pid, dir)
	if os.WriteFile(ballast, make([]byte, 25<<20), 0o600) == nil {
		t.Fatal("the disk did not fill")
	}
	if _, err := p.deliver("01", 6, 10, 10); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("delivery to a full disk gave %v", err)
	}
	if got := p.apply(); !strings.Contains(got, "is full, so no samples") {
		t.Errorf("problems are %q", got)
	}
	p.want(loadCount, `"5"`)

	must(t, os.Remove(ballast))
	_, err = p.deliver("01", 6, 10, 10)
	must(t, err)
	p.want(loadCount, `"10"`)
	if got := p.apply(); strings.Contains(got, "no samples") {
		t.Errorf("problems are still %q", got)
	}
}

// shoutrrr's services show no header of an answer, so the program's own client reads it for them.
func TestRetryAfterPausesAServiceOfShoutrrr(t *testing.T) {
	busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "90")
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer busy.Close()
	dir := t.TempDir()
	p := start(t, dir)
	p.apply(&fleetv1.Document{Kind: fleet.ReceiversDocument, Revision: 1, Body: []byte("receivers: [{name: desk, url: 'generic+" + busy.URL + "/in'}]")})
	p.Caller = "0a"
	_, err := fleetv1connect.NewNotifyServiceClient(rpc.Client(p, p.URL)).Test(t.Context(), &fleetv1.TestReceiversRequest{})
	must(t, err)
	waittest.Until(t, "the journal holds the pause", func() bool {
		journal, _ := os.ReadFile(dir + "/notify/notifications.jsonl")
		return strings.Contains(string(journal), fmt.Sprintf(`"wait":%d`, 90*time.Second))
	})
}

// The tsdb panics, with a series locked, when it finds a chunk file that it has not made.
func TestAPanicInARequestEndsTheProgram(t *testing.T) {
	dir := t.TempDir()
	p := start(t, dir)
	_, err := p.deliver("02", 1, 5, 5)
	must(t, err)

	header := []byte{0x01, 0x30, 0xbc, 0x91, 1, 0, 0, 0}
	must(t, os.WriteFile(dir+"/series/tsdb/chunks_head/000001", header, 0o600))
	if _, err := p.deliver("01", 1, 300, 300); err == nil {
		t.Fatal("the late samples caused no panic")
	}
	if _, err := p.Get(t.Context(), "/api/v1/query?query=1"); err == nil {
		t.Fatal("the program runs on after the panic")
	}
	if err := p.Stop(); !strings.Contains(fmt.Sprint(err), "expected newly cut file") {
		t.Errorf("the log lacks the panic: %v", err)
	}

	p = start(t, dir)
	p.want(loadCount, `"5"`)
	_, err = p.deliver("01", 1, 300, 300)
	must(t, err)
	p.want(loadCount, `"300"`)
}

package patch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/wua"
	"warren/fleet/job"
)

// fakeWindowsUpdate is a Windows machine and its agent.
type fakeWindowsUpdate struct {
	t                   *testing.T
	root                string
	offered             []wua.Update
	installed           map[string]bool
	broken              map[string]error
	busy, reboots, jobs int
	needsReboot         bool
	installing          func()
	checkpoint, resumed []byte
	// lacking is how many downloads an update needs before it can be installed.
	lacking map[string]int
	commits []string
}

func newFakeWindowsUpdate(t *testing.T) *fakeWindowsUpdate {
	update := func(n string, u wua.Update) wua.Update {
		u.ID = "id" + n
		u.Articles = []string{n}
		u.Title = "title" + n
		return u
	}
	return &fakeWindowsUpdate{t: t, root: t.TempDir(), installed: map[string]bool{}, broken: map[string]error{}, lacking: map[string]int{}, installing: func() {}, offered: []wua.Update{
		update("1", wua.Update{Severity: "Critical", Removable: true}), update("2", wua.Update{}), update("3", wua.Update{Optional: true}),
	}}
}

func (f *fakeWindowsUpdate) Missing(context.Context, bool) ([]wua.Update, error) {
	return slices.DeleteFunc(slices.Clone(f.offered), func(u wua.Update) bool { return f.installed[u.ID] }), f.broken["search"]
}

func (f *fakeWindowsUpdate) Installed(_ context.Context, id string) ([]wua.Update, error) {
	return slices.DeleteFunc(slices.Clone(f.offered), func(u wua.Update) bool { return u.ID != id || !f.installed[id] }), nil
}

func (f *fakeWindowsUpdate) Download(_ context.Context, u wua.Update) error {
	f.lacking[u.Name()]--
	return f.broken["download "+u.Name()]
}

func (f *fakeWindowsUpdate) Install(u wua.Update) error {
	if f.lacking[u.Name()] > 0 {
		return wua.ErrDownloadAgain
	}
	f.installed[u.ID] = f.broken[u.Name()] == nil
	f.installing()
	return f.broken[u.Name()]
}

func (f *fakeWindowsUpdate) Commit(u wua.Update) error {
	f.commits = append(f.commits, fmt.Sprintf("%s after %d reboots", u.Name(), f.reboots))
	return f.broken["commit"]
}

func (f *fakeWindowsUpdate) Uninstall(u wua.Update) error { delete(f.installed, u.ID); return nil }
func (*fakeWindowsUpdate) Close()                         {}
func (f *fakeWindowsUpdate) Busy() bool                   { f.busy--; return f.busy >= 0 }
func (f *fakeWindowsUpdate) RebootRequired() bool         { return f.needsReboot }

// want does an action. Its changes, output and error together must have these words.
func (f *fakeWindowsUpdate) want(ctx context.Context, name string, req request, changes string, words ...string) {
	f.t.Helper()
	if f.resumed == nil {
		f.jobs++
	}
	var said bytes.Buffer
	var got []string
	r := &run{request: req, host: host{
		root: f.root, lockTimeout: time.Hour, privileged: true, jobID: fmt.Sprint("job", f.jobs),
		reboot: func(context.Context, job.Call, time.Duration) error { f.reboots++; return nil },
	}, call: job.Call{
		Action: &jobv1.Action{Name: name}, Stdout: &said, Resumed: f.resumed,
		Checkpoint: func(state []byte) error { f.checkpoint = state; return nil },
		Changed: func(c *jobv1.Change) {
			got = append(got, fmt.Sprintf("%s %s>%s %t", c.GetSubject(), c.GetBefore(), c.GetAfter(), c.GetSecurity()))
		},
	}}
	fmt.Fprintf(&said, "error: %v", r.runOnWindows(ctx, f))
	if strings.Join(got, ", ") != changes || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(said.String(), w) }) {
		f.t.Errorf("%s: changes %q, want %q; want %q in:\n%s", name, got, changes, words, &said)
	}
}

const noError = "error: <nil>"

func TestWindowsUpdateInstallsWhatIsAskedFor(t *testing.T) {
	f, ctx := newFakeWindowsUpdate(t), t.Context()
	f.busy = 1
	f.want(ctx, Apply, request{securityOnly: true, holdPatterns: []string{"kb1*"}}, "", "Waiting: Windows is installing", "Held back: KB1.", noError)
	f.want(ctx, Apply, request{securityOnly: true, reboot: true}, "KB1 >title1 true", noError)
	f.needsReboot = true
	f.want(ctx, Apply, request{}, "KB2 >title2 false", "needs a reboot", noError)
	f.want(ctx, Apply, request{packages: []packageSpec{{name: "kb3"}, {name: "nginx"}}, reboot: true}, "KB3 >title3 false", "nginx does not wait here", noError)
	if f.reboots != 1 {
		t.Errorf("%d reboots", f.reboots)
	}
	f.want(ctx, Apply, request{packages: []packageSpec{{"KB3", "1"}}}, "", "write KB3 alone")
}

func TestWindowsUpdateGoesOnAfterAFailure(t *testing.T) {
	f, ctx := newFakeWindowsUpdate(t), t.Context()
	f.needsReboot = true
	f.broken = map[string]error{"search": wua.Error(0x8024402C)}
	f.want(ctx, Apply, request{}, "", "0x8024402C", "check the machine's network")
	f.broken = map[string]error{"download KB1": wua.Error(0x80070070), "KB2": wua.ErrBusy}
	f.want(ctx, Apply, request{}, "", "download KB1", "the disk is full", "KB2: error 0x80240016")
	f.broken, f.offered[0].NeedsLicence = nil, true
	f.want(ctx, Apply, request{reboot: true}, "KB2 >title2 false", "KB1 has licence terms")
	f.want(ctx, Apply, request{packages: []packageSpec{{name: "KB1"}}}, "KB1 >title1 true", noError)
	if f.reboots != 0 {
		t.Error("a run that failed has rebooted")
	}
}

func TestWindowsUpdateIsUndoneWhereItCanBe(t *testing.T) {
	f, ctx := newFakeWindowsUpdate(t), t.Context()
	f.want(ctx, Undo, request{}, "", "nothing to undo", noError)
	f.want(ctx, Apply, request{}, "KB1 >title1 true, KB2 >title2 false", noError)
	f.want(ctx, Undo, request{}, "KB1 title1> false", "KB2 cannot be removed", "dism")
	f.want(ctx, Undo, request{}, "", "KB1 is no longer installed")
	err := host{root: f.root}.editJournal(func(all []journalEntry) []journalEntry {
		return append(all, journalEntry{Job: "abcd", Action: Install, Ended: time.Now()})
	})
	if err != nil {
		t.Fatal(err)
	}
	f.want(ctx, Undo, request{jobPrefix: "abcd"}, "", "use warren software install or remove")
}

func TestWindowsUpdateStopsBetweenUpdates(t *testing.T) {
	f := newFakeWindowsUpdate(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f.installing = cancel
	f.want(ctx, Apply, request{}, "KB1 >title1 true", errStopped.Error())
}

func TestWindowsUpdateReportsAfterALossOfPower(t *testing.T) {
	f := newFakeWindowsUpdate(t)
	f.installing = func() { panic(errors.New("the power is gone")) }
	func() {
		defer func() { _ = recover() }()
		f.want(t.Context(), Apply, request{}, "never")
	}()
	f.resumed = f.checkpoint
	f.want(t.Context(), Apply, request{}, "KB1 >title1 true", "interrupted")
	f.resumed = nil
	f.want(t.Context(), Undo, request{}, "KB1 title1> false", noError)
}

func TestWindowsUpdateDownloadsAgainWhenAnUpdateAsksForIt(t *testing.T) {
	f := newFakeWindowsUpdate(t)
	f.lacking = map[string]int{"KB1": 3, "KB2": 100}
	f.want(t.Context(), Apply, request{}, "KB1 >title1 true", "Downloading more of title1.", "KB2: error 0x8024200D", "run the job again")
	if f.lacking["KB2"] != 100-maxDownloads {
		t.Errorf("KB2 was downloaded %d times", 100-f.lacking["KB2"])
	}
}

func TestWindowsUpdateCommitsAFeatureUpdateOnce(t *testing.T) {
	naming := func(names ...string) (r request) {
		for _, name := range names {
			r.packages = append(r.packages, packageSpec{name: name})
		}
		return r
	}
	for name, c := range map[string]struct {
		request         request
		reboot          bool
		broken          string
		changes, said   string
		commits         string
		previewIsStaged bool
	}{
		"ordinary updates":   {changes: "KB1 >title1 true, KB2 >title2 false", said: "--package names them: KB3 (title3), KB4 (title4)."},
		"a preview":          {request: naming("KB3"), changes: "KB3 >title3 false", said: noError, commits: "KB3 after 0 reboots"},
		"both, and a reboot": {request: naming("KB3", "KB4"), reboot: true, changes: "KB3 >title3 false, KB4 >title4 false", said: noError, commits: "KB4 after 0 reboots"},
		"another fails":      {request: naming("KB2", "KB4"), broken: "KB2", changes: "KB4 >title4 false", said: "KB2: error", commits: "KB4 after 0 reboots"},
		"it fails":           {request: naming("KB4"), broken: "KB4", said: "KB4: error"},
		"the commit fails":   {request: naming("KB4"), broken: "commit", changes: "KB4 >title4 false", said: "KB4 is staged, but", commits: "KB4 after 0 reboots"},
		"one is committed":   {request: naming("KB4"), previewIsStaged: true, said: "while KB3 waits for a reboot"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeWindowsUpdate(t)
			f.offered = append(f.offered, wua.Update{ID: "id4", Articles: []string{"4"}, Title: "title4", Categories: []string{wua.Upgrades}})
			f.needsReboot = true
			f.broken[c.broken] = wua.ErrBusy
			f.offered[2].Staged = c.previewIsStaged
			c.request.reboot = c.reboot
			f.want(t.Context(), Apply, c.request, c.changes, c.said)
			if got := strings.Join(f.commits, ", "); got != c.commits || (f.reboots == 1) != c.reboot {
				t.Errorf("commits %q, want %q; %d reboots", got, c.commits, f.reboots)
			}
		})
	}
}

func TestTheArticleOfAMonthlyUpdateDoesNotNameAnotherReleaseOfWindows(t *testing.T) {
	f := newFakeWindowsUpdate(t)
	f.offered[2].Categories = []string{wua.Upgrades}
	f.want(t.Context(), Apply, request{packages: []packageSpec{{name: "KB3"}}}, "", "KB3 does not wait here", noError)
	f.want(t.Context(), Apply, request{packages: []packageSpec{{name: "id3"}}}, "id3 >title3 false", noError)
}

package patch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/winpkg"
	"warren/fleet/inventory"
	"warren/fleet/job"
)

// outdatedDesk has fakes of Windows Update, Chocolatey and winget.
type outdatedDesk struct {
	*desk
	updates       *fakeWindowsUpdate
	choco, winget fakeProgram
	jobs          int
}

func newOutdatedDesk(t *testing.T) *outdatedDesk {
	d := &outdatedDesk{desk: newDesk(t), updates: newFakeWindowsUpdate(t)}
	d.choco = newFakeProgram(d.Chocolatey + `\choco.exe`)
	d.winget = newFakeProgram(d.Apps + `\Microsoft.DesktopAppInstaller_1.24.0.0_x64__8wekyb3d8bbwe\winget.exe`)
	d.choco.lists("")
	d.winget.lists(wingetTable())
	return d
}

// lists sets what the fake prints when it is asked for outdated programs: each output in turn,
// and the last one from then on.
func (p fakeProgram) lists(outputs ...string) {
	check(os.WriteFile(p.file("outdated"), []byte(strings.Join(outputs, "\f")), 0o600))
}

// wingetTable is German, and has each program at version 1, with version 2 available. The IDs that
// begin with ! are in the second table.
func wingetTable(ids ...string) string {
	const heading = "Name    ID                   Version Verfügbar\r\n----------------------------------------------\r\n"
	var first, second string
	for _, id := range ids {
		id, isPinned := strings.CutPrefix(id, "!")
		row := fmt.Sprintf("Größe 3 %-20s 1       2\r\n", id)
		if isPinned {
			second += "\r\nNur einzeln:\r\n" + heading + row
		} else {
			first += row
		}
	}
	if first == "" {
		return "Es wurde kein installiertes Paket gefunden.\r\n" + second
	}
	return fmt.Sprintf("\r   - \r     \r%s%s%d Aktualisierungen verfügbar.\r\n%s", heading, first, len(ids), second)
}

// apply does a line such as "patch.apply KB1 --programs=true". Its output and error together must
// have these words.
func (d *outdatedDesk) apply(line, changes string, words ...string) {
	d.t.Helper()
	fields := strings.Fields(line)
	action := &jobv1.Action{Name: fields[0], Options: map[string]string{}}
	for _, field := range fields[1:] {
		if option, isOption := strings.CutPrefix(field, "--"); isOption {
			name, value, _ := strings.Cut(option, "=")
			action.Options[name] = value
		} else {
			action.Args = append(action.Args, field)
		}
	}
	if d.resumed == nil {
		d.jobs++
	}

	var said bytes.Buffer
	var got []string
	r := &run{request: must(parseApply(action)), host: host{
		root: d.dir + `\journal`, lockTimeout: d.wait, privileged: true, jobID: fmt.Sprint("job", d.jobs), applyWithPrograms: d.applyWithPrograms,
		reboot: func(context.Context, job.Call, time.Duration) error { d.updates.reboots++; return nil },
	}, call: job.Call{
		Action: action, Stdout: &said, Resumed: d.resumed,
		Checkpoint: func(state []byte) error { d.checkpoint(state); return nil },
		Changed: func(c *jobv1.Change) {
			got = append(got, fmt.Sprintf("%s %s>%s", c.GetSubject(), c.GetBefore(), c.GetAfter()))
		},
	}}
	fmt.Fprintf(&said, "error: %v", r.runOnWindows(d.t.Context(), d.updates))
	if strings.Join(got, ", ") != changes || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(said.String(), w) }) {
		d.t.Errorf("%s: changes %q, want %q; want %q in:\n%s", line, got, changes, words, &said)
	}
}

const (
	applyPrograms = "patch.apply --programs=true"
	chocoListing  = "outdated --limit-output"
	wingetListing = "upgrade" + winpkg.WingetSource
)

func wingetUpgrade(id string) string {
	return "upgrade --id " + id + wingetMatchOptions + wingetSilentOptions
}

func TestProgramsAreLeftAloneWithoutTheOption(t *testing.T) {
	d := newOutdatedDesk(t)
	d.choco.lists("7zip|1.0|2.0|false\r\n")
	d.winget.lists(wingetTable("A.B"))

	d.apply("patch.apply", "KB1 >title1, KB2 >title2", noError)
	d.apply("patch.apply winget:A.B", "", "only with --programs", noError)
	d.choco.wantCalls(t)
	d.winget.wantCalls(t)
}

func TestFakeManagersUpdateAllButHeldAndPinnedPrograms(t *testing.T) {
	d := newOutdatedDesk(t)
	d.choco.lists("7zip|1.0|2.0|false\r\nfirefox|1.0|2.0|false\r\ngit|1.0|2.0|true\r\n")
	d.winget.lists(wingetTable("A.B", "A.B", "Mozilla.Firefox", "!Own.Updater"), wingetTable("Mozilla.Firefox", "!Own.Updater"))
	d.winget.endsWith("0 restart")

	d.apply(applyPrograms+" --security=true --hold=*firefox* --reboot=auto", "KB1 >title1, choco:7zip 1.0>2.0, winget:A.B 1>2",
		"Held back: choco:firefox.", "Held back: winget:Mozilla.Firefox.", "Pinned: choco:git.", "Pinned: winget:Own.Updater.", noError)
	d.choco.wantCalls(t, chocoListing, "upgrade 7zip --yes --no-progress")
	d.winget.wantCalls(t, wingetListing, wingetUpgrade("A.B"), wingetListing)
	if d.updates.reboots != 1 {
		t.Errorf("%d reboots", d.updates.reboots)
	}
	if _, err := os.Stat(d.dir + `\journal\` + inventory.ProgramsJobFile); err != nil {
		t.Errorf("the inventory is not asked to read again: %v", err)
	}

	d.apply("patch.undo", "KB1 title1>", "programs are not undone (winget:A.B, choco:7zip)")
}

func TestARestartThatWingetNeedsLastsAndExcusesNoOtherProgram(t *testing.T) {
	d := newOutdatedDesk(t)
	d.updates.offered = nil
	d.winget.lists(wingetTable("A.B"))
	for _, code := range []string{"restart", "0x8A150109"} {
		d.winget.endsWith("0 " + code)
		d.apply(applyPrograms, "", "winget:A.B keeps its version until the restart", "This machine needs a reboot", noError)
	}

	d.winget.lists(wingetTable("A.B", "Stays.Old"))
	d.winget.endsWith("0 restart")
	d.apply(applyPrograms, "", "winget:A.B keeps its version until the restart", "update winget:Stays.Old: winget still finds version 1")

	d.apply("patch.apply --reboot=auto", "", noError)
	if d.updates.reboots != 1 {
		t.Errorf("%d reboots by a later run", d.updates.reboots)
	}
}

func TestFakeManagersUpdateOnlyNamedPrograms(t *testing.T) {
	d := newOutdatedDesk(t)
	d.choco.lists("7zip|1.0|2.0|false\r\ngit|1.0|2.0|true\r\njq|1.0|2.0|false\r\n")
	d.winget.lists(wingetTable("A.B", "Very.Long.Identifie…", "!Own.Updater"), wingetTable("A.B"))

	d.apply(applyPrograms+" choco:7zip=1.5 git own.updater winget:Very.Long.Identifier.X winget:Pinned.ByHand",
		"choco:7zip 1.0>1.5, winget:Own.Updater 1>2, winget:Very.Long.Identifier.X 1>2", "Pinned: choco:git.", "winget:Pinned.ByHand is not listed as outdated", noError)
	d.choco.wantCalls(t, chocoListing, "upgrade 7zip --version 1.5 --yes --no-progress")
	d.winget.wantCalls(t, wingetListing, wingetUpgrade("Very.Long.Identifier.X"), wingetUpgrade("Own.Updater"), wingetListing)

	d.apply(applyPrograms+" kb2", "KB2 >title2", noError)
	d.winget.wantCalls(t)
}

func TestAFailedProgramHidesNoOther(t *testing.T) {
	d := newOutdatedDesk(t)
	d.updates.broken["search"] = errors.New("no server")
	d.choco.lists("broken|1.0|2.0|false\r\nin-house|1.0|1.0|false\r\n7zip|1.0|2.0|false\r\n")
	check(os.WriteFile(d.choco.file("installed"), []byte("broken|1.0"), 0o600))
	d.choco.endsWith("2 1")
	d.winget.lists(wingetTable("In.Use", "Cut.Identifie…", "--force.x", "Stays.Old", "A.B"), wingetTable("In.Use", "Stays.Old"))
	d.winget.endsWith("0 0x8A150101")

	d.apply(applyPrograms+" --reboot=auto", "choco:7zip 1.0>2.0, winget:A.B 1>2", "no server",
		"update choco:broken: choco.exe ended with exit code 1", "update choco:in-house: no source", "update winget:In.Use: winget.exe ended with exit code 0x8A150101",
		"winget has cut its ID", "update winget:--force.x: a job cannot pass", "update winget:Stays.Old: winget still finds version 1")
	d.winget.wantCalls(t, wingetListing, wingetUpgrade("In.Use"), wingetUpgrade("Stays.Old"), wingetUpgrade("A.B"), wingetListing)
}

func TestFakeManagersThatCannotBeAsked(t *testing.T) {
	d := newOutdatedDesk(t)
	d.updates.offered = nil
	d.choco.endsWith("1")
	d.winget.lists("Etwas anderes.")
	d.apply(applyPrograms, "", "choco cannot list the outdated programs (exit code 1)", "not understood")
	d.choco.wantCalls(t, chocoListing)
	d.winget.wantCalls(t, wingetListing)

	d.winget.lists(strings.Repeat("x", 2<<20))
	if _, err := d.Outdated(t.Context(), winpkg.Winget); err == nil || !strings.Contains(err.Error(), "more than 1 MiB") {
		t.Errorf("an endless output: %v", err)
	}
	d.winget.wantCalls(t, wingetListing)

	// The inventory asks through the same function.
	for manager, fake := range map[string]fakeProgram{winpkg.Choco: d.choco, winpkg.Winget: d.winget} {
		openToAll(fake.file(""))
		if _, err := d.Outdated(t.Context(), manager); err == nil || !strings.Contains(err.Error(), "so SYSTEM does not run it") {
			t.Errorf("%s in a folder that users can change: %v", manager, err)
		}
		fake.wantCalls(t)
	}

	d.Folders = winpkg.Folders{Chocolatey: d.dir + `\none`, Apps: d.dir + `\none`}
	d.apply(applyPrograms, "", "No program was checked", noError)
}

func TestProgramsAreReportedAfterAnInterruption(t *testing.T) {
	d := newOutdatedDesk(t)
	d.updates.offered = nil
	d.winget.lists(wingetTable("A.B"))
	register(t, "app", map[string]string{"DisplayName": "Some App", "DisplayVersion": "1"})
	d.checkpoint = func(state []byte) {
		d.resumed = state
		register(t, "app", map[string]string{"DisplayVersion": "2"})
		panic(context.Canceled)
	}
	func() {
		defer func() { _ = recover() }()
		d.apply(applyPrograms, "never")
	}()

	d.apply(applyPrograms, "Some App 1>2", "interrupted")
	d.winget.wantCalls(t, wingetListing)
}

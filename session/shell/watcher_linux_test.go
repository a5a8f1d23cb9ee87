package shell

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	holderv1 "warren/api/warren/holder/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
)

// as makes name the technician who opens next.
func (d *holdingDevice) as(name string) *holdingDevice {
	d.name, d.key = name, fmt.Appendf(nil, "%32s", name)
	return d
}

func (d *holdingDevice) watch(a *attachment) *attachment {
	return d.attach(&warrenv1.ShellRequest{Watch: true, Columns: 33, Rows: 7, Resume: &warrenv1.ShellResume{Terminal: a.at.GetTerminal()}})
}

// handOver asks for a terminal of from to go to another technician.
func (d *holdingDevice) handOver(a *attachment, from, to string, atOnce bool) error {
	fromKey := d.as(from).key
	_, err := d.HandOver(d.t.Context(), &holderv1.HandOver{
		Terminal: a.at.GetTerminal(), From: fromKey, To: &holderv1.Owner{Key: d.as(to).key, Name: to}, By: from, AtOnce: atOnce,
	})
	return err
}

type result struct {
	exit Exit
	err  error
}

// runs reads the attachment's frames in the background.
func (d *holdingDevice) runs(a *attachment) <-chan result {
	ended := make(chan result, 1)
	d.running.Go(func() {
		exit, err := a.Run(d.t.Context())
		ended <- result{exit, err}
	})
	return ended
}

func (a *attachment) text() (text string) {
	a.locked(func() { text = a.output.String() })
	return text
}

func (a *attachment) shows(t *testing.T, text string) {
	t.Helper()
	waittest.Until(t, "the output "+text, func() bool { return strings.Contains(a.text(), text) })
}

// isTold waits for the newest announcement, as "owner watchers watched offer".
func (a *attachment) isTold(t *testing.T, want string) {
	t.Helper()
	waittest.Until(t, "the announcement "+want, func() (told bool) {
		a.locked(func() {
			if len(a.states) > 0 {
				s := a.states[len(a.states)-1]
				told = strings.TrimSpace(fmt.Sprintln(s.GetOwner(), s.GetWatchers(), s.GetWatched(), s.GetOfferedTo())) == want
			}
		})
		return told
	})
}

// endsFor checks the reason for which the device has ended the attachment's session.
func (a *attachment) endsFor(t *testing.T, reason string) {
	t.Helper()
	var end *session.EndError
	select {
	case err := <-a.served:
		if !errors.As(err, &end) || !strings.Contains(end.Reason, reason) {
			t.Errorf("the session ended with %v, want %q", err, reason)
		}
	case <-waittest.Context(t).Done():
		t.Fatalf("the session did not end for %q", reason)
	}
}

func (a *attachment) noted(t *testing.T, pattern string) {
	t.Helper()
	a.locked(func() {
		if !slices.ContainsFunc(a.notes, regexp.MustCompile(pattern).MatchString) {
			t.Errorf("the audit log got %q, want %q", a.notes, pattern)
		}
	})
}

func TestAWatcherSeesEverythingAndChangesNothing(t *testing.T) {
	d, ctx := newHoldingDevice(t, limits{}), waittest.Context(t)
	anna := d.as("anna").start(`trap 'echo resized' WINCH; printf 'before\033[6n\033]52;c;c2VjcmV0\a.'; read line; echo "got $line"; stty size
		printf '\033]52;c;c2VjcmV0\a'; exit 4`)
	annas := d.runs(anna)
	anna.shows(t, "before")

	leaving := d.as("carl").watch(anna)
	anna.isTold(t, "anna [carl] []")
	_ = leaving.HangUp(ctx)
	anna.isTold(t, "anna [] []")

	bob := d.as("bob").watch(anna)
	bobs := d.runs(bob)
	anna.isTold(t, "anna [bob] []")
	bob.isTold(t, "anna [bob] []")
	bob.noted(t, "^watches terminal [0-9a-f]{8} of anna$")
	_ = bob.Write(ctx, []byte("from bob\n"))
	_ = bob.Resize(ctx, 20, 5)
	_ = bob.Signal(ctx, "KILL")
	_ = bob.CloseStdin(ctx)
	_ = bob.HangUp(ctx) // the frames before it have been heard once the owner is told
	<-bobs
	anna.isTold(t, "anna [] []")

	bob = d.watch(anna)
	bobs = d.runs(bob)
	_ = anna.Write(ctx, []byte("from anna\n"))
	if got := <-annas; got.exit.Code != 4 || !strings.Contains(anna.text(), "got from anna\r\n24 80\r\n") || strings.Contains(anna.text(), "resized") {
		t.Errorf("the owner got %q and %+v", anna.text(), got)
	}
	_ = anna.HangUp(ctx)
	got, want := <-bobs, "before.from anna\r\ngot from anna\r\n24 80\r\n\x1b]52;\a"
	if text := strings.ReplaceAll(bob.text(), "\x00", ""); got.exit.Code != 4 || text != want {
		t.Errorf("the watcher got %q and %+v, want %q", text, got, want)
	}
}

func TestAWatcherLeavesTheOwnersHistoryWhole(t *testing.T) {
	d := newHoldingDevice(t, limits{})
	anna := d.as("anna").start(`printf 'a\033[6nb'; cat`)
	bob := d.as("bob").watch(anna)
	d.runs(bob)
	bob.shows(t, "b")
	d.runs(d.watch(anna)) // this one is sent the history, in which queries are muted
	again := d.as("anna").resume(anna, 1, 0)
	d.runs(again)
	again.shows(t, "a\x1b[6nb")
}

func TestAWatcherWhoStopsReadingHoldsNobodyUp(t *testing.T) {
	d, ctx := newHoldingDevice(t, limits{}), waittest.Context(t)
	const flood = 3 * maxBehind
	anna := d.as("anna").start(fmt.Sprintf(`read go; printf '\033[?1049h'; head -c %d /dev/zero | tr '\0' x; printf last`, flood))
	bob := d.as("bob").watch(anna)
	_ = anna.Write(ctx, []byte("\n"))
	if _, err := anna.Run(ctx); err != nil || strings.Count(anna.text(), "x") != flood {
		t.Fatalf("the owner got %d bytes, and %v", len(anna.text()), err)
	}
	_ = anna.HangUp(ctx)
	d.awaitEmpty()

	_, err := bob.Run(ctx)
	text := bob.text()
	if err != nil || len(text) > Window+maxBehind || !strings.HasSuffix(text, "xlast") {
		t.Fatalf("the watcher got %d bytes, and %v", len(text), err)
	}
	if !regexp.MustCompile(`x\x18\x1b\[\?1049l.*\r\n\[warren: about 8 MiB .* skipped\]\r\n\x1b\[\?1049hx`).MatchString(text) {
		t.Errorf("the gap is %q", strings.Trim(text[20:len(text)-4], "x"))
	}
}

func TestNobodyWatchesUnannounced(t *testing.T) {
	d, ctx := newHoldingDevice(t, limits{}), waittest.Context(t)
	first := d.as("anna").start("cat")
	first.cut()
	waittest.Until(t, "the detachment", func() bool { return d.holding.describeAll()[0].GetTerminal().GetDetached() != 0 })
	_ = d.as("bob").watch(first).HangUp(ctx)
	carl := d.as("carl").watch(first)
	d.runs(carl)
	carl.isTold(t, "anna [carl] []")
	back := d.as("anna").resume(first, 1, 0)
	d.runs(back)
	back.isTold(t, "anna [carl] [bob]")

	d.unsubscribed = true
	unsubscribed := d.resume(first, 0, 0)
	d.unsubscribed = false
	_ = unsubscribed.Write(ctx, []byte("secret"))
	carl.endsFor(t, reasonUnannounced)
	d.runs(unsubscribed)
	unsubscribed.shows(t, "secret")
	if strings.Contains(carl.text(), "secret") {
		t.Errorf("the watcher saw %q", carl.text())
	}
	refused := d.as("bob").watch(first)
	refused.endsFor(t, reasonUnannounced)
	if len(refused.notes) > 0 {
		t.Errorf("the audit log got %q", refused.notes)
	}
}

func TestAnOwnerBehindADeadLinkHearsOfAWatcherLater(t *testing.T) {
	d := newHoldingDevice(t, limits{})
	anna := d.as("anna").start("cat") // reads nothing, and sends nothing more
	carl := d.as("carl").watch(anna)
	d.runs(carl)
	_ = d.as("bob").watch(anna).HangUp(t.Context())
	carl.isTold(t, "anna [carl] []")
	waittest.Until(t, "the watcher's end", func() bool {
		held := d.holding.get(anna.at.GetTerminal())
		held.mu.Lock()
		defer held.mu.Unlock()
		return len(held.watchers) == 1
	})
	back := d.as("anna").resume(anna, 1, 0)
	d.runs(back)
	back.isTold(t, "anna [carl] [bob]")
}

func TestWatchersHearThatTheTerminalIsGone(t *testing.T) {
	d := newHoldingDevice(t, limits{})
	anna := d.as("anna").start("cat")
	bobs := d.runs(d.as("bob").watch(anna))
	d.unsubscribed = true // as is the side that attaches only to hang up
	_ = d.as("anna").resume(anna, 0, 0).HangUp(t.Context())
	if got := <-bobs; !errors.Is(got.err, ErrGone) {
		t.Errorf("the watcher got %+v", got)
	}
}

func TestAWatchersFirstOutputMayBeginInsideTheClipboard(t *testing.T) {
	d := newHoldingDevice(t, limits{})
	anna := d.as("anna").start(fmt.Sprintf(`printf '\033]52;c;AAAAAAAAAAAAAAAAAAAAc2VjcmV0\a'; head -c %d /dev/zero | tr '\0' ' '; printf end; cat`, Window-20))
	d.runs(anna)
	anna.shows(t, "end")
	bob := d.as("bob").watch(anna)
	d.runs(bob)
	bob.shows(t, "end")
	if strings.Contains(bob.text(), "c2VjcmV0") {
		t.Errorf("the watcher got %.40q", bob.text())
	}
}

func TestWatchersAreBounded(t *testing.T) {
	d := newHoldingDevice(t, limits{})
	anna := d.as("anna").start("cat")
	for range maxWatchers {
		if err := d.as("bob").watch(anna).err; err != nil {
			t.Fatal(err)
		}
	}
	d.watch(anna).endsFor(t, "has 8 watchers already")
}

func TestATerminalChangesItsOwnerWhenTheOfferIsTaken(t *testing.T) {
	d, ctx := newHoldingDevice(t, limits{}), waittest.Context(t)
	anna := d.as("anna").start(`read code; exit $code`)
	d.runs(anna)
	refused := func(name string) {
		t.Helper()
		if a := d.as(name).resume(anna, 0, 0); !errors.Is(a.err, ErrGone) || len(a.notes) > 0 {
			t.Fatalf("%s resumed the terminal: %v, %q", name, a.err, a.notes)
		}
	}
	offer := func(to, told string) {
		t.Helper()
		if err := d.handOver(anna, "anna", to, false); err != nil {
			t.Fatal(err)
		}
		anna.isTold(t, told)
	}
	offer("carl", "anna [] [] carl")
	offer("anna", "anna [] []")
	refused("carl")
	offer("bob", "anna [] [] bob")
	refused("carl")

	bob := d.as("bob").resume(anna, 0, 0)
	bobs := d.runs(bob)
	anna.endsFor(t, session.ReasonHandedOver+"bob")
	bob.isTold(t, "bob [] []")
	bob.noted(t, "^took terminal [0-9a-f]{8} over from anna$")
	refused("anna")
	d.resume(anna, anna.at.GetGeneration(), 0).endsFor(t, session.ReasonHandedOver+"bob")
	if d.handOver(anna, "anna", "carl", false) == nil {
		t.Error("the former owner offered the terminal")
	}

	// Only the new owner's grant keeps the terminal now.
	key := d.as("bob").key
	d.Apply(session.Plan{
		Technicians: []session.Technician{{Key: key}},
		Grants:      []session.Grant{{Technician: key, Verbs: []string{Verb}, Users: []string{d.user}}},
	})
	if err := d.enforcePlan(ctx); err != nil {
		t.Fatal(err)
	}
	_ = bob.Write(ctx, []byte("9\n"))
	if got := <-bobs; got.exit.Code != 9 {
		t.Errorf("the new owner got %+v", got)
	}
}

func TestATerminalIsTakenAtOnce(t *testing.T) {
	d := newHoldingDevice(t, limits{})
	anna := d.as("anna").start("cat")
	bob := d.as("bob").watch(anna)
	d.runs(bob)
	if err := d.handOver(anna, "anna", "admin", true); err != nil {
		t.Fatal(err)
	}
	anna.endsFor(t, session.ReasonHandedOver+"admin")
	bob.isTold(t, "admin [bob] []")
	listed := d.holding.describeAll()[0]
	if listed.GetTerminal().GetDetached() == 0 || listed.GetTerminal().GetTechnician() != "admin" || !bytes.Equal(listed.GetOwner().GetKey(), d.key) {
		t.Errorf("the terminal is listed as %v", listed)
	}
}

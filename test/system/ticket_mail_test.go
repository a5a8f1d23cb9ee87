//go:build linux

package system

import (
	"io"
	"mime/quotedprintable"
	"net/mail"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/internal/needtest"
	"warren/internal/porttest"
	"warren/internal/waittest"
	"warren/test/harness"
)

// mailbox is Debian's aiosmtpd, which keeps all mail in one maildir.
type mailbox struct {
	t            *testing.T
	address, dir string
	server       *harness.Process
}

func (b *mailbox) start() {
	b.t.Helper()
	server, err := harness.Start(exec.CommandContext(b.t.Context(), "aiosmtpd", "-n", "-l", b.address, "-c", "aiosmtpd.handlers.Mailbox", b.dir))
	if err != nil {
		b.t.Fatal(err)
	}
	b.server = server
	b.t.Cleanup(server.Kill)
}

// read returns a sorted line for each mail, with its recipient and subject, and all that the mails say.
func (b *mailbox) read() (lines []string, texts string) {
	b.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(b.dir, "new", "*")) // the pattern is valid
	for _, path := range paths {
		m, err := mail.ReadMessage(strings.NewReader(contents(b.t, path)))
		if err != nil {
			b.t.Fatal(err)
		}
		text, _ := io.ReadAll(quotedprintable.NewReader(m.Body)) // the caller looks at what was read
		_, subject, _ := strings.Cut(m.Header.Get("Subject"), "] ")
		lines = append(lines, m.Header.Get("X-RcptTo")+" "+subject)
		texts += "Reply-To: " + m.Header.Get("Reply-To") + "\n" + string(text)
	}
	slices.Sort(lines)
	return lines, texts
}

// expect waits for these mails, fails if there are others, and empties the mailbox.
func (b *mailbox) expect(want ...string) (texts string) {
	b.t.Helper()
	var got []string
	until(b.t, timeout, "the mails have arrived: "+strings.Join(want, "; "), func() bool {
		got, texts = b.read()
		return len(got) >= len(want)
	})
	if diff := cmp.Diff(want, got); diff != "" {
		b.t.Fatal(diff)
	}

	paths, _ := filepath.Glob(filepath.Join(b.dir, "new", "*")) // the pattern is valid
	for _, path := range paths {
		if err := os.Remove(path); err != nil {
			b.t.Fatal(err)
		}
	}
	return texts
}

func TestTicketMailIsSentOnceAlsoAcrossARestore(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "aiosmtpd")
	t.Parallel()
	m := newMesh(t)
	box := &mailbox{t: t, address: porttest.Address(t), dir: filepath.Join(m.dir, "maildir")}
	box.start()
	hq := m.found()
	hq.succeeds("customers", "add", "acme", "--name", "Acme Dental Ltd", "--yes")
	hq.succeeds("alerts", "notify", "smtp", "--server", box.address, "--from", "warren@example.com", "--reply-to", "help@example.com", "--footer", "Example IT")
	open := func(title string) string {
		return read[ticket](hq, "tickets", "open", title, "--customer", "acme", "--mail", "ann@acme.example").ID
	}

	t.Log("A new receiver gets nothing earlier, and an unrelated edit loses nothing.")
	open("Earlier")
	hq.must("alerts", "notify", "add", "mail", "queue", "queue@example.com", "--tickets", "--customer", "Acme Dental Ltd", "--console", "https://anna.example")
	jam := open("Jam")
	hq.must("alerts", "notify", "add", "mail", "other", "other@example.com", "--alert", "DiskFailing")
	hq.must("tickets", "open", "The provider's own")
	hq.must("tickets", "answer", jam, "Please try again.")
	texts := box.expect("ann@acme.example Jam", "queue@example.com New ticket: Jam at Acme Dental Ltd")
	for _, want := range []string{"https://anna.example/console#/desk/" + jam, "Reply-To: <help@example.com>", "\nExample IT"} {
		if !strings.Contains(texts, want) {
			t.Errorf("the mails lack %q:\n%s", want, texts)
		}
	}

	t.Log("After a restore, only what was waiting is sent.")
	box.server.Kill()
	open("Waiting")
	hq.prints("connection refused", "alerts", "notify", "status")
	s := restoreScenario{mesh: m, hq: hq}
	s.backUp()
	s.restore()
	box.start()
	hq.up()
	box.expect("queue@example.com New ticket: Waiting at Acme Dental Ltd")
	open("Later")
	box.expect("queue@example.com New ticket: Later at Acme Dental Ltd")
}

func TestAReleasedControllerHoldsBackTicketMail(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, format13)
	hq := u.found()
	u.at("anna").exe = u.now
	anna := u.join(hq, "anna", "--role", "technician", "--admin")
	anna.succeeds("alerts", "notify", "smtp", "--server", "127.0.0.1:1", "--from", "warren@example.com")
	addQueue := []string{"alerts", "notify", "add", "mail", "queue", "queue@example.com", "--tickets"}
	until(t, timeout, "the refusal names the controller", func() bool {
		return strings.Contains(anna.run(append(addQueue, "--dry-run")...).Stderr, "but hq runs")
	})
	anna.refused(2, "but hq runs", "alerts", "notify", "smtp", "--footer", "Example IT")

	t.Log("The upgrade can be undone until the file has something that the release cannot read.")
	hq.restartAs(u.now)
	anna.succeeds("alerts", "thresholds", "set", "DiskFull", "90")
	if format := hq.neededFormat(); format != 13 {
		t.Errorf("a threshold has raised the format to %d", format)
	}
	anna.succeeds(addQueue...)
	if format := hq.neededFormat(); format != 16 {
		t.Errorf("a downgrade needs only format %d", format)
	}
	anna.succeeds("alerts", "thresholds", "set", "DiskFull", "91")
	anna.prints("DiskFull for everything 90 -> 91", "audit")
	anna.must("audit", "verify")
}

func TestTheAuditLogNamesThresholdsADayAfterAnUpgrade(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, format13)
	hq := u.found()
	hq.restartAs(u.now)
	hq.stop()

	hq.backdateUpgrade()
	hq.up()
	hq.succeeds("alerts", "thresholds", "set", "DiskFull", "90")
	hq.prints("DiskFull for everything not set -> 90", "audit")
}

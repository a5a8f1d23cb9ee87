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
	"time"

	"github.com/google/go-cmp/cmp"

	"warren/internal/testing/needtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
	"warren/test/harness"
)

// mailbox is Debian's aiosmtpd, which keeps all mail in one maildir.
type mailbox struct {
	t            *testing.T
	address, dir string
	server       *harness.Process
}

// strictMailbox is a handler of aiosmtpd that has no user called nobody.
const strictMailbox = `from aiosmtpd import handlers
class Mailbox(handlers.Mailbox):
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("nobody@"):
            return "550 5.1.1 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"
`

func (b *mailbox) start() {
	b.t.Helper()
	dir := b.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "strict.py"), []byte(strictMailbox), 0o600); err != nil {
		b.t.Fatal(err)
	}
	cmd := exec.CommandContext(b.t.Context(), "aiosmtpd", "-n", "-l", b.address, "-c", "strict.Mailbox", b.dir)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+dir)
	server, err := harness.Start(cmd)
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
	texts := box.expect("ann@acme.example Jam", "queue@example.com Jam at Acme Dental Ltd")
	for _, want := range []string{"https://anna.example/console#/tickets/" + jam, "Reply-To: <help@example.com>", "\nExample IT"} {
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
	box.expect("queue@example.com Waiting at Acme Dental Ltd")
	open("Later")
	box.expect("queue@example.com Later at Acme Dental Ltd")
}

func TestABouncedAnswerShowsOnItsTicketAndGoesToTheCorrectedAddress(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "aiosmtpd")
	t.Parallel()
	m := newMesh(t)
	box := &mailbox{t: t, address: porttest.Address(t), dir: filepath.Join(m.dir, "maildir")}
	box.start()
	hq := m.found()
	m.join(hq, "till")
	hq.succeeds("alerts", "notify", "smtp", "--server", box.address, "--from", "warren@example.com")
	jam := read[ticket](hq, "tickets", "open", "Jam", "--device", "hq", "--mail", "nobody@acme.example").ID
	hq.must("tickets", "close", jam, "It prints again.")

	hq.prints("an answer was not delivered: 550", "tickets", "show", jam)
	if said := hq.run("tickets").Stderr; !strings.Contains(said, jam) {
		t.Errorf("the queue does not name the closed ticket: %s", said)
	}
	if said := hq.run("tickets", "--device", "till").Stderr; strings.Contains(said, "warning") {
		t.Errorf("another machine's tickets have a warning: %s", said)
	}

	hq.must("tickets", "set", jam, "--mail", "j.mueller@müller.example")
	box.expect("j.mueller@xn--mller-kva.example Jam")
	until(t, timeout, "the ticket has no warning", func() bool { return !strings.Contains(hq.run("tickets", "show", jam).Stdout, "delivery") })
}

func TestAnUnsentReportShowsOnAnAdminsOwnMachine(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "aiosmtpd")
	t.Parallel()
	m := newMesh(t)
	box := &mailbox{t: t, address: porttest.Address(t), dir: filepath.Join(m.dir, "maildir")}
	box.start()
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	anna.succeeds("alerts", "notify", "smtp", "--server", box.address, "--from", "warren@example.com")
	anna.must("alerts", "notify", "add", "mail", "office", "nobody@acme.example", "--alert", "DiskFailing", "--yes")
	soon := time.Now().UTC().Add(70 * time.Second).Format("15:04")
	anna.must("report", "schedule", "daily", "inventory", "--to", "office", "--every", "day", "--at", soon, "--timezone", "UTC")

	until(t, 3*time.Minute, "the status names the report", func() bool {
		return strings.Contains(anna.run("status").Stdout, `the scheduled report "daily" was not sent: mail to "office" failed: recipient nobody@acme.example: 550`)
	})
	anna.prints("no such user", "report", "schedules", "--json")
}

package notify

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"
)

// mailServer is go-smtp's server on a cluster's fake network.
type mailServer struct {
	c     *cluster
	conns chan net.Conn
	done  chan struct{}

	// Guarded by the cluster's mutex.
	refusals  map[string]int // the reply code for an address
	asked     map[string]int // how often each was named
	afterData time.Duration
}

func newMailServer(c *cluster) *mailServer {
	m := &mailServer{c: c, conns: make(chan net.Conn), done: make(chan struct{}), refusals: map[string]int{}, asked: map[string]int{}}
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return &envelope{mailServer: m}, nil }))
	ended := make(chan error)
	go func() { ended <- server.Serve(m) }()
	c.t.Cleanup(func() { server.Close(); <-ended })
	return m
}

func (m *mailServer) Addr() net.Addr { return &net.TCPAddr{} }
func (m *mailServer) Close() error   { close(m.done); return nil }

func (m *mailServer) Accept() (net.Conn, error) {
	select {
	case conn := <-m.conns:
		return conn, nil
	case <-m.done:
		return nil, net.ErrClosed
	}
}

func (m *mailServer) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	m.conns <- server
	return client, nil
}

// refuse sets the reply code for a name; 0 accepts it.
func (m *mailServer) refuse(name string, code int) { m.c.locked(func() { m.refusals[name] = code }) }

type envelope struct {
	*mailServer
	to []string
}

func (*envelope) Reset()                               {}
func (*envelope) Logout() error                        { return nil }
func (*envelope) Mail(string, *smtp.MailOptions) error { return nil }

func (e *envelope) Rcpt(to string, _ *smtp.RcptOptions) (err error) {
	name, _, _ := strings.Cut(to, "@")
	e.c.locked(func() {
		e.asked[name]++
		if e.refusals[name] != 0 {
			err = &smtp.SMTPError{Code: e.refusals[name], Message: "not now"}
		} else {
			e.to = append(e.to, name)
		}
	})
	return err
}

var subjectLine = regexp.MustCompile(`Subject: \[home\] (.*)\r`)

// Data notes a mail as "NAME NUMBER: SUBJECT", so that each recipient's order shows.
func (e *envelope) Data(r io.Reader) error {
	text, err := io.ReadAll(r)
	var delay time.Duration
	e.c.locked(func() {
		for _, name := range e.to {
			e.asked["mails to "+name]++
			e.c.received = append(e.c.received, fmt.Sprintf("%s %d: %s", name, e.asked["mails to "+name], subjectLine.FindSubmatch(text)[1]))
		}
		delay = e.afterData
	})
	time.Sleep(delay)
	return err
}

const (
	annAndBob = `smtp: {server: "localhost:25", from: warren@example.com}
receivers: [{name: desk, mail: [ann@example.com, bob@example.com, ann@example.com]}]
routes: [to: desk]
`
	firingMail   = ": FIRING: DiskFull on web-1"
	resolvedMail = ": RESOLVED: DiskFull on web-1"
)

// greylisted begins a story: ann has got an alert, and bob has not.
func greylisted(t *testing.T, code int, story func(*cluster)) {
	t.Helper()
	inCluster(t, annAndBob, func(c *cluster) {
		c.mail.refuse("bob", code)
		c.see(fires("disk"))
		c.expect(5*time.Minute, "ann 1"+firingMail)
		story(c)
	})
}

func TestGreylistedRecipientGetsStartAndEndInOrder(t *testing.T) {
	for name, event := range map[string]func(*cluster){
		"nothing":    func(*cluster) {},
		"restart":    func(c *cluster) { c.kill("a", "b", "c"); c.start("a", "b", "c") },
		"new leader": func(c *cluster) { c.kill("b"); c.leader = "c" },
	} {
		t.Run(name, func(t *testing.T) {
			greylisted(t, 450, func(c *cluster) {
				event(c)
				c.expect(time.Minute)
				c.see(fires("disk", over))
				c.expect(soon, "ann 2"+resolvedMail)
				c.expect(3 * time.Minute)
				contains(c.t, fmt.Sprint(c.running["a"].failures()), `"desk"`, "recipient bob@example.com: 450")
				c.mail.refuse("bob", 0)
				c.expect(10*time.Minute, "bob 1"+firingMail, "bob 2"+resolvedMail)
				if problems := c.running["a"].failures(); problems != nil {
					c.t.Errorf("after recovery: %q", problems)
				}
				c.see(fires("disk"))
				c.expect(soon, "ann 3"+firingMail, "bob 3"+firingMail)
			})
		})
	}
}

func TestFlappingAlertDoesNotPileUpForOneRecipient(t *testing.T) {
	greylisted(t, 450, func(c *cluster) {
		for i := 2; i < 10; i += 2 {
			c.see(fires("disk", over))
			c.expect(soon, fmt.Sprint("ann ", i, resolvedMail))
			c.see(fires("disk"))
			c.expect(soon, fmt.Sprint("ann ", i+1, firingMail))
		}
		c.mail.refuse("bob", 0)
		c.expect(5*time.Minute, "bob 1"+firingMail)
	})
}

func TestSilenceHoldsADeferredMessageBack(t *testing.T) {
	greylisted(t, 450, func(c *cluster) {
		c.see(fires("disk", silenced))
		c.pass(time.Second)
		c.mail.refuse("bob", 0)
		c.expect(5 * time.Minute)
		c.see(fires("disk"))
		c.expect(time.Minute, "bob 1"+firingMail)
	})
	greylisted(t, 450, func(c *cluster) {
		c.see(fires("disk", over, silenced))
		c.pass(2 * time.Minute)
		c.mail.refuse("bob", 0)
		c.see()
		c.expect(5 * time.Minute)
	})
}

func TestRejectedRecipientIsAskedSeldom(t *testing.T) {
	greylisted(t, 550, func(c *cluster) {
		c.expect(5 * time.Minute)
		c.locked(func() {
			if n := c.mail.asked["bob"]; n != 1 {
				c.t.Errorf("bob was named %d times", n)
			}
		})
		c.mail.refuse("bob", 0)
		c.expect(rejectedPause, "bob 1"+firingMail)
	})
}

func TestRemovedRecipientGetsNothingMore(t *testing.T) {
	greylisted(t, 450, func(c *cluster) {
		c.kill("a", "b", "c")
		c.file = strings.Replace(annAndBob, "bob@", "eve@", 1)
		c.mail.refuse("bob", 0)
		c.start("a", "b", "c")
		c.expect(5 * time.Minute)
		if problems := c.running["b"].failures(); problems != nil {
			c.t.Errorf("%q", problems)
		}
	})
}

func TestSlowReceiversGetOneCopy(t *testing.T) {
	for _, delay := range []time.Duration{11 * time.Second, 9 * time.Minute} {
		inCluster(t, annAndBob, func(c *cluster) {
			c.locked(func() { c.mail.afterData = delay })
			c.see(fires("disk"))
			c.expect(soon, "ann 1"+firingMail, "bob 1"+firingMail)
			c.leader = "a"
			c.expect(delay + 2*time.Minute)
		})
	}
	inCluster(t, deskOnly, func(c *cluster) {
		c.respond(func(ctx context.Context, _ *message) error { time.Sleep(11 * time.Second); return ctx.Err() })
		c.see(fires("disk"))
		c.expect(2*time.Minute, "b to desk: firing disk")
	})
}

func TestRetryAfterHoldsOnEveryController(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		c.respond(func(context.Context, *message) error { return &failure{reason: "429", retryAfter: 5 * time.Minute} })
		c.see(fires("disk"))
		c.expect(soon)
		c.respond(nil)
		c.see(fires("disk"), fires("load"))
		c.expect(2 * time.Minute)
		c.kill("b")
		c.leader = "c"
		c.expect(170 * time.Second)
		c.expect(20*time.Second, "c to desk: firing disk", "c to desk: firing load")
	})
}

// The lines are in the format of journals without recipients' queues: one alert
// has been delivered, and one has not.
func TestEarlierJournalGoesOn(t *testing.T) {
	const lines = `{"receiver":"desk","subject":"told","sequence":2,"author":"b","time":"2000-01-01T00:00:00Z","alert":{"id":"told","labels":{"alertname":"Told"},"annotations":{},"start":"2000-01-01T00:00:00Z","nodes":["n1"]}}
{"receiver":"desk","subject":"disk","sequence":1,"author":"b","time":"2000-01-01T00:00:00Z","message":"m1","alert":{"id":"disk","labels":{"alertname":"DiskFull","device":"web-1"},"annotations":{},"start":"2000-01-01T00:00:00Z","nodes":["n1"]}}
{"receiver":"desk","subject":"outcome","sequence":3,"author":"b","time":"2000-01-01T00:00:00Z","outcome":{"revision":1,"error":"EOF"}}
`
	inCluster(t, annAndBob, func(c *cluster) {
		c.kill("a", "b", "c")
		if err := os.WriteFile(filepath.Join(c.dir, "b", "notifications.jsonl"), []byte(lines), 0o600); err != nil {
			c.t.Fatal(err)
		}
		c.see(fires("told"), fires("disk"))
		c.start("a", "b", "c")
		c.expect(2*time.Minute, "ann 1"+firingMail, "bob 1"+firingMail)
	})
}

func TestTimesAreInTheReceiversZone(t *testing.T) {
	for file, want := range map[string]string{
		deskOnly:                            "2000-01-01 00:00 UTC",
		deskOnly + "timezone: Asia/Kolkata": "2000-01-01 05:30 IST",
		deskOnly + "    timezone: America/New_York\ntimezone: Asia/Kolkata": "1999-12-31 19:00 EST",
	} {
		inCluster(t, file, func(c *cluster) {
			c.see(fires("disk"))
			c.expect(soon, "b to desk: firing disk")
			c.see(fires("disk", over))
			c.expect(soon, "b to desk: resolved disk")
			contains(c.t, chatText(c.attempt(1)), "Started: "+want, "Ended: "+want)
		})
	}
}

package publish

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	browserv1 "warren/api/warren/browser/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/testing/certtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
	"warren/session"
)

// published is a running Publisher whose ingress is a fake on the machine "edge". Its page shows
// the browser's address.
type published struct {
	*Publisher
	t       *testing.T
	world   *hosttest.World
	request *browserv1.PublishRequest
}

func publish(t *testing.T) published {
	w := hosttest.New(t)
	w.Host.Machine.Options.Loopback = true
	w.Device("edge", "edge")
	p := &Publisher{
		Host:  &w.Host,
		Pages: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) }),
		AskIngress: func(context.Context, trust.Device) (*browserv1.DescribeResponse, error) {
			return &browserv1.DescribeResponse{Domain: "help.example", Port: 443, Addresses: []string{"192.0.2.1", "2001:db8::1"}}, nil
		},
	}
	ended := make(chan error)
	go func() { ended <- p.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	pair := certtest.New(t, "*.help.example", 60*day)
	request := &browserv1.PublishRequest{Via: "edge", CertificateFile: writeFile(t, pair.Certificate+pair.Key)}
	answer, err := p.Publish(caller.As(t.Context(), 0), request)
	if got := answer.GetPublication(); err != nil || got.GetUrl() != "https://owner.help.example/" || got.GetRecords()[2].GetType() != "AAAA" {
		t.Fatalf("%v, %v", got, err)
	}
	return published{p, t, w, request}
}

// pass opens a connection as the machine from would.
func (p published) pass(from, name string) (net.Conn, error) {
	var browser session.Conn
	err := p.Accept(p.world.CalledBy(from), &browserv1.PassRequest{Name: name, Source: "198.51.100.7:4711"}, func() (far session.Conn, err error) {
		browser, far, err = session.ConnPair(p.t.Context())
		p.t.Cleanup(func() { browser.Close() })
		return far, err
	})
	return browser, err
}

func TestOnlyTheChosenIngressPassesBrowsersOn(t *testing.T) {
	p := publish(t)
	p.world.Device("till", "till")
	for from, name := range map[string]string{"till": publicName, "edge": "ben.help.example"} {
		if _, err := p.pass(from, name); fault.KindOf(err) != fault.Denied {
			t.Errorf("%s passes %s: %v", from, name, err)
		}
	}
	for host, want := range map[string]string{publicName + ":443": "198.51.100.7:4711", "ben.help.example": " 421 "} {
		conn, err := p.pass("edge", publicName)
		if err != nil {
			t.Fatal(err)
		}
		browser := tls.Client(conn, &tls.Config{ServerName: publicName, InsecureSkipVerify: true})
		fmt.Fprintf(browser, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", host)
		if answer, _ := io.ReadAll(browser); !strings.Contains(string(answer), want) {
			t.Errorf("%s gets %q, want %q", host, answer, want)
		}
	}
}

func TestAnIngressCannotOpenConnectionsWithoutEnd(t *testing.T) {
	p := publish(t)
	s, _ := p.currentSite()
	s.openConns.Store(maxConns - 1)
	last, err := p.pass("edge", publicName)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.pass("edge", publicName); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("one more gets %v", err)
	}
	last.Close()
	waittest.Until(t, "its place is free", func() bool { return s.openConns.Load() == maxConns-1 })
}

func TestOnlyTheTechnicianPublishesAndNotWithTheNodesFiles(t *testing.T) {
	p := publish(t)
	other := caller.As(t.Context(), hosttest.Technician+1)
	_, publishErr := p.Publish(other, &browserv1.PublishRequest{Via: "edge", Acme: "https://127.0.0.1:1/dir"})
	_, offErr := p.Unpublish(other, nil)
	_, getErr := p.GetPublication(other, nil)
	_, filesErr := p.Publish(caller.As(t.Context(), hosttest.Technician), p.request)
	for i, err := range []error{publishErr, offErr, getErr, filesErr} {
		if fault.KindOf(err) != fault.Denied {
			t.Errorf("call %d: %v", i, err)
		}
	}
}

func TestTheLastGoodCertificateOutlastsItsFiles(t *testing.T) {
	p := publish(t)
	waittest.Until(t, "the certificate is stored", func() bool {
		_, err := os.Stat(p.world.Home.PublicCertificatePath())
		return err == nil
	})
	if err := os.Remove(p.request.GetCertificateFile()); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Publish(caller.As(t.Context(), 0), p.request); fault.KindOf(err) != fault.Invalid {
		t.Errorf("publishing a missing file: %v", err)
	}
	restarted := &Publisher{Host: p.Host}
	s, err := restarted.currentSite()
	if err != nil {
		t.Fatal(err)
	}
	s.setFailure(s.reloadFiles())
	if h := s.certificateHealth(); h.state != stateRenewalFailing || len(restarted.Problems()) != 1 {
		t.Errorf("%+v with the problems %v", h, restarted.Problems())
	}
}

func TestALoopbackNodeContactsNoOtherMachine(t *testing.T) {
	s, _ := publish(t).currentSite()
	for address, refused := range map[string]bool{"": true, "ca.example:443": true, "192.0.2.1:53": true, "[::1]:53": false, "localhost:443": false} {
		if err := s.checkMayContact(address); errors.Is(err, errLoopback) != refused {
			t.Errorf("%q: %v", address, err)
		}
	}
}

func TestACertificateIsServedUntilANewSourceGivesOne(t *testing.T) {
	p := publish(t)
	waittest.Until(t, "the certificate is stored", func() bool {
		_, err := os.Stat(p.world.Home.PublicCertificatePath())
		return err == nil
	})
	key, _ := newAccountKey()
	byACME := settings{Name: publicName, Directory: "https://" + porttest.Address(t), AccountKey: key}
	s := newSite(&p.Host.Machine, byACME)
	if err := p.replaceSite(s); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "an order has failed", func() bool { return s.certificateHealth().state == stateRenewalFailing })
	if h := newSite(&p.Host.Machine, byACME).certificateHealth(); h.state != stateOrdering || h.expires.IsZero() {
		t.Errorf("after a restart: %+v", h)
	}
}

func TestARevokedTechnicianServesAndOrdersNothing(t *testing.T) {
	p := publish(t)
	owner := p.world.Log().Technicians()[0]
	// The last admin cannot be revoked.
	desk := p.world.Device("desk", "desk")
	p.world.Add(&warrenv1.TechnicianRecord{Name: "ben", Key: p.world.Node("ben").Public(), Admin: true, Node: desk.ID[:], NotBefore: time.Now().Unix()})
	p.world.Revoke(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, owner.Key)
	if _, err := p.pass("edge", publicName); fault.KindOf(err) != fault.Denied {
		t.Errorf("a browser gets %v", err)
	}
	s := newSite(&p.Host.Machine, settings{Name: publicName, Directory: "https://" + porttest.Address(t)})
	if err := s.orderIfDue(t.Context(), newOrderSchedule(nil)); fault.KindOf(err) != fault.Denied {
		t.Errorf("an order gets %v", err)
	}
	if _, err := p.Unpublish(caller.As(t.Context(), hosttest.Technician), nil); err != nil {
		t.Errorf("the name cannot be withdrawn: %v", err)
	}
}

//go:build linux

package system

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/certtest"
	"warren/internal/testing/needtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
	"warren/test/harness"
)

const (
	annasName = "anna.help.example"
	twoMonths = 60 * 24 * time.Hour
)

type publication struct {
	URL, Certificate, Expires, Error string
	Records                          []struct{ Type, Value string }
}

// foundIngress founds a mesh whose controller is the ingress of help.example, and returns its port for browsers.
func (m *mesh) foundIngress() (*daemon, int) {
	hq := m.at("hq")
	port := porttest.Port(m.t)
	hq.must("init", "--name", "story", "--node", "hq")
	m.file("hq/warren.yaml", fmt.Sprintf("listen-tls: %d\ningress: help.example\n", port))
	hq.up()
	hq.leads()
	return hq, port
}

// fetchAt requests a URL from a port on loopback, whatever its host is, and trusts only the roots
// given. It returns the protocol and the body, or the error's text. With a body it posts.
func fetchAt(t *testing.T, port int, roots, url, body string) string {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(roots))
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: pool}, ForceAttemptHTTP2: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+strconv.Itoa(port))
		},
	}
	defer transport.CloseIdleConnections()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(waittest.Context(t), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.Proto + "\n" + string(text)
}

func reachesWarren(t *testing.T, port int, roots, name string) bool {
	return fetchAt(t, port, roots, "https://"+name+"/nowhere", "") == "HTTP/2.0\nthere is nothing here\n"
}

// doctorFinds waits until a check of warren doctor has a result and some words.
func (o *daemon) doctorFinds(check string, ok bool, words string) {
	t := o.mesh.t
	t.Helper()
	var last string
	defer func() { t.Log(check, last) }()
	until(t, timeout, "doctor says "+words, func() bool {
		var findings []struct {
			Check, Detail string
			OK            bool
		}
		_ = json.Unmarshal([]byte(o.run("doctor", "--json").Stdout), &findings)
		for _, f := range findings {
			if f.Check == check {
				last = f.Detail
				return f.OK == ok && strings.Contains(f.Detail, words)
			}
		}
		return false
	})
}

func TestAPublicNameFromFiles(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	hq, port := m.foundIngress()
	anna := m.join(hq, "anna", "--role", "technician")
	pair := certtest.New(t, annasName, twoMonths)
	if reachesWarren(t, port, pair.Certificate, annasName) {
		t.Error("a name answers before it is published")
	}
	publish := []string{"console", "publish", "--via", "hq", "--cert", m.file("chain.pem", pair.Certificate), "--key", m.file("key.pem", pair.Key)}
	anna.prints(annasName+". IN A 127.0.0.1\n", publish...)
	if !reachesWarren(t, port, pair.Certificate, annasName) {
		t.Fatal("the published name does not answer")
	}
	anna.doctorFinds("caa", false, "not known")
	anna.doctorFinds("turn", true, "hq answers TURN on TCP port")

	// The technician who works from the ingress itself.
	hq.refused(2, "and not for owner.help.example", publish...)
	own := certtest.New(t, "owner.help.example", twoMonths)
	hq.must("console", "publish", "--via", "hq", "--cert", m.file("own.pem", own.Certificate+own.Key))
	if !reachesWarren(t, port, own.Certificate, "owner.help.example") {
		t.Error("the name of the ingress's own technician does not answer")
	}
	hq.must("console", "publish", "--off")
	if reachesWarren(t, port, own.Certificate, "owner.help.example") {
		t.Error("a withdrawn name answers")
	}

	pair = certtest.New(t, annasName, twoMonths)
	m.file("chain.pem", pair.Certificate)
	m.file("key.pem", pair.Key)
	until(t, timeout, "the new files are served", func() bool { return reachesWarren(t, port, pair.Certificate, annasName) })

	hq.must("revoke", "anna", "--reason", "she has left", "--yes")
	until(t, timeout, "the revoked name is gone", func() bool { return !reachesWarren(t, port, pair.Certificate, annasName) })
}

func TestAGatewayIsAnIngressWhileTheControllerIsDown(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	edge := m.join(hq, "edge", "--role", "gateway")
	port := porttest.Port(t)
	m.file("edge/warren.yaml", fmt.Sprintf("listen-tls: %d\ningress: help.example\n", port))
	edge.restartAs("")
	pair := certtest.New(t, "*.help.example", twoMonths)
	file := m.file("pair.pem", pair.Certificate+pair.Key)
	anna.succeeds("ping", "edge")

	hq.crash()
	anna.succeeds("console", "publish", "--via", "edge", "--cert", file)
	name := read[struct{ Name string }](anna, "console", "publish").Name
	edge.crash()
	anna.doctorFinds("ingress", false, "edge")
	edge.up()
	until(t, timeout, "the name answers", func() bool { return reachesWarren(t, port, pair.Certificate, name) })
}

// pebble is Debian's ACME server with its DNS server, which knows no name at first.
type pebble struct {
	t                   *testing.T
	directory, resolver string
	// roots has the certificate of the directory, and the root of those that it issues.
	roots      string
	dnsControl int
	server     *exec.Cmd
}

// startPebble validates names at a port. Its certificates last some seconds.
func (m *mesh) startPebble(port, seconds int) *pebble {
	t := m.t
	needtest.Programs(t, "pebble", "pebble-challtestsrv")
	start := func(program string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1")
		cmd.SysProcAttr = harness.KilledWithParent()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		return cmd
	}
	acme, management := porttest.Port(t), porttest.Port(t)
	p := &pebble{t: t, directory: fmt.Sprintf("https://localhost:%d/dir", acme), resolver: porttest.Address(t), dnsControl: porttest.Port(t)}
	start("pebble-challtestsrv", "-dns01="+p.resolver, fmt.Sprint("-management=127.0.0.1:", p.dnsControl),
		"-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv4=", "-defaultIPv6=")
	pair := certtest.New(t, "localhost", twoMonths)
	config := fmt.Sprintf(`{"pebble": {"listenAddress": "127.0.0.1:%d", "managementListenAddress": "127.0.0.1:%d",
		"certificate": %q, "privateKey": %q, "tlsPort": %d, "certificateValidityPeriod": %d}}`,
		acme, management, m.file("pebble.pem", pair.Certificate), m.file("pebble.key", pair.Key), port, seconds)
	p.server = start("pebble", "-config", m.file("pebble.json", config), "-dnsserver", p.resolver)
	until(t, timeout, "pebble answers", func() bool {
		root := fetchAt(t, management, pair.Certificate, "https://localhost/roots/0", "")
		p.roots = pair.Certificate + root
		return strings.Contains(root, "CERTIFICATE")
	})
	return p
}

// changeZone changes the records of annasName.
func (p *pebble) changeZone(action, fields string) {
	answer := fetchAt(p.t, p.dnsControl, "", "http://localhost/"+action, fmt.Sprintf(`{"host": %q%s}`, annasName, fields))
	if answer != "HTTP/1.1\n" {
		p.t.Fatalf("%s: %s", action, answer)
	}
}

func TestAPublicNameByACME(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq, port := m.foundIngress()
	ca := m.startPebble(port, 90*24*3600)
	m.at("anna").env = []string{"SSL_CERT_FILE=" + m.file("roots.pem", ca.roots)}
	anna := m.join(hq, "anna", "--role", "technician")
	anna.succeeds("ping", "hq")
	publish := []string{"console", "publish", "--via", "hq", "--acme", ca.directory, "--resolver", ca.resolver}

	first := read[publication](anna, publish...)
	if first.Certificate != "missing" || !strings.Contains(first.Error, "the certificate authority says") {
		t.Fatalf("without DNS records: %+v", first)
	}
	anna.prints("has no valid certificate", "status", "--json")
	anna.doctorFinds("public-name", false, annasName)
	anna.doctorFinds("caa", false, "no CAA record")

	ca.changeZone("add-caa", fmt.Sprintf(`, "policies": [{"tag": "issue", "value": %s}]`, strings.TrimPrefix(first.Records[0].Value, "0 issue ")))
	ca.changeZone("add-a", fmt.Sprintf(`, "addresses": [%q]`, first.Records[1].Value))
	anna.must("console", "publish", "--off") // which keeps the account that the record names
	second := read[publication](anna, publish...)
	if second.Certificate != "valid" || !reachesWarren(t, port, ca.roots, annasName) {
		t.Fatalf("with the records: %+v", second)
	}
	anna.doctorFinds("ingress", true, "hq serves help.example")
	anna.doctorFinds("public-name", true, "leads to this machine")
	anna.doctorFinds("caa", true, "this machine's account")
	anna.doctorFinds("certificate", true, "valid until")

	// A restart needs no certificate authority.
	_ = ca.server.Process.Kill()
	anna.crash()
	anna.up()
	until(t, timeout, "the name answers again", func() bool { return reachesWarren(t, port, ca.roots, annasName) })
	anna.refused(6, "no ACME directory can be read", publish...)
	anna.doctorFinds("certificate", true, "valid until")

	// Another address of the name has no server at first, and then one that ends TLS.
	ca.changeZone("add-a", `, "addresses": ["127.0.0.2"]`)
	anna.doctorFinds("public-name", false, "not that of the ingress")
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", fmt.Sprint("127.0.0.2:", port))
	if err != nil {
		t.Fatal(err)
	}
	proxy := &httptest.Server{Listener: listener, Config: &http.Server{}}
	proxy.StartTLS()
	defer proxy.Close()
	anna.doctorFinds("public-name", false, "another server ends TLS")

	anna.must("leave", "--yes")
	if left, _ := filepath.Glob(filepath.Join(anna.dir, "public-name*")); len(left) > 0 {
		t.Errorf("after leaving there are %v", left)
	}
}

func TestACertificateIsRenewedOrAlerts(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq, port := m.foundIngress()
	ca := m.startPebble(port, 30)
	m.at("anna").env = []string{"SSL_CERT_FILE=" + m.file("roots.pem", ca.roots)}
	anna := m.join(hq, "anna", "--role", "technician")
	anna.stop()
	m.file("anna/warren.yaml", "sample-seconds: 5\n")
	anna.up()
	anna.succeeds("ping", "hq")
	ca.changeZone("add-a", `, "addresses": ["127.0.0.1"]`)
	first := read[publication](anna, "console", "publish", "--via", "hq", "--acme", ca.directory)
	if first.Certificate != "valid" {
		t.Fatalf("%+v", first)
	}
	until(t, timeout, "a new certificate is served", func() bool {
		return read[publication](anna, "console", "publish").Expires > first.Expires && reachesWarren(t, port, ca.roots, annasName)
	})

	_ = ca.server.Process.Kill()
	anna.prints("the request to the certificate authority failed", "status", "--json")
	anna.prints(`"expired"`, "console", "publish", "--json")
	alerting := func() bool {
		return slices.ContainsFunc(read[[]firingAlert](hq, "alerts"), func(a firingAlert) bool {
			return a.State == "firing" && strings.Contains(a.Summary, "public-name.pem on anna")
		})
	}
	until(t, timeout, "the alert fires", alerting)

	anna.must("console", "publish", "--off")
	until(t, timeout, "the alert ends", func() bool { return !alerting() })
}

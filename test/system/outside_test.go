//go:build linux

package system

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/user"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoregistry"

	"warren/feature/browsers/passkey/passkeytest"
	"warren/feature/browsers/turnserver"
	"warren/internal/testing/certtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
)

const whoami = "/warren.v1.ConsoleService/Whoami"

// visitor is a browser that reaches one origin through a port on loopback.
type visitor struct {
	t      *testing.T
	origin string
	port   int
	roots  *x509.CertPool
	source net.IP
	client *http.Client
}

// publishAnna joins the technician anna, and returns a visitor of her public name.
func (m *mesh) publishAnna(hq *daemon, ingress string, port int) (*daemon, visitor) {
	anna := m.join(hq, "anna", "--role", "technician")
	anna.stop()
	anna.console()
	anna.up()
	pair := certtest.New(m.t, annasName, twoMonths)
	anna.succeeds("console", "publish", "--via", ingress, "--cert", m.file("pair.pem", pair.Certificate+pair.Key))
	v := visitor{t: m.t, origin: fmt.Sprintf("https://%s:%d", annasName, port), port: port, roots: x509.NewCertPool()}
	v.roots.AppendCertsFromPEM([]byte(pair.Certificate))
	return anna, v.from(1)
}

// from returns another visitor, at 127.0.0.n.
func (v visitor) from(n byte) visitor {
	v.source = net.IPv4(127, 0, 0, n)
	v.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: v.roots}, DialContext: v.dial}}
	v.t.Cleanup(v.client.CloseIdleConnections)
	return v
}

func (v visitor) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: v.source}}).DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", v.port))
}

// post returns the status, and the fields of the answer.
func (v visitor) post(path, bearer, body string) (status int, fields map[string]any) {
	request, _ := http.NewRequestWithContext(v.t.Context(), http.MethodPost, v.origin+path, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+bearer)
	response, err := v.client.Do(request)
	if err != nil {
		v.t.Error(err)
		return 0, nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	_ = json.Unmarshal(text, &fields)
	return response.StatusCode, fields
}

func (v visitor) expect(want int, path, bearer string) {
	v.t.Helper()
	if got, fields := v.post(path, bearer, "{}"); got != want {
		v.t.Errorf("%s%s answers %d %v, want %d", v.origin, path, got, fields, want)
	}
}

// socket opens a WebSocket, sends its first message, and reads until one has some words.
func (v visitor) socket(path string, first any, words string) (*websocket.Conn, []byte) {
	v.t.Helper()
	ctx := waittest.Context(v.t)
	options := &websocket.DialOptions{HTTPClient: v.client, HTTPHeader: http.Header{"Origin": {v.origin}}, Subprotocols: []string{"warren.terminal.v1"}}
	conn, _, err := websocket.Dial(ctx, v.origin+path, options) //nolint:bodyclose // the library closes it
	if err != nil {
		v.t.Fatal(err)
	}
	v.t.Cleanup(func() { _ = conn.CloseNow() })
	_ = wsjson.Write(ctx, conn, first)
	return conn, v.await(conn, words)
}

func (v visitor) await(conn *websocket.Conn, words string) (last []byte) {
	v.t.Helper()
	for !strings.Contains(string(last), words) {
		_, message, err := conn.Read(waittest.Context(v.t))
		if err != nil {
			v.t.Fatalf("no %q after %s: %v", words, last, err)
		}
		last = message
	}
	return last
}

// everyRoute has the procedures of all schemas, and the other paths that the local console and the socket serve.
func everyRoute() []string {
	routes := []string{
		"/console/enter", "/console/terminal", "/console/desktop", "/console/files", "/console/download/x", "/docs/", "/index.html",
		"/api/v1/query", "/metrics", "/browsers/pass", "/assist/socket", "/", whoami + "/../Enter", whoami + "%2f..%2fEnter",
	}
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				routes = append(routes, fmt.Sprintf("/%s/%s", service.FullName(), service.Methods().Get(j).Name()))
			}
		}
	}
	return routes
}

// routesWithout returns, without their packages, the routes that answer with none of some statuses.
func (v visitor) routesWithout(bearer string, statuses ...int) (found []string) {
	for _, route := range everyRoute() {
		if status, _ := v.post(route, bearer, "not JSON, so that nothing is done"); !slices.Contains(statuses, status) {
			found = append(found, route[strings.LastIndex(route, ".")+1:])
		}
	}
	slices.Sort(found)
	return found
}

func TestOnlyTheListedRoutesAnswerFromOutside(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	hq, port := m.foundIngress()
	anna, phone := m.publishAnna(hq, "hq", port)
	if len(everyRoute()) < 200 {
		t.Fatalf("only %d routes are known", len(everyRoute()))
	}
	sameRoutes := func(who string, got []string, want string) {
		t.Helper()
		if diff := cmp.Diff(slices.Sorted(strings.FieldsSeq(want)), got); diff != "" {
			t.Errorf("the routes of %s (-want +got):\n%s", who, diff)
		}
	}
	room := read[assistRoom](anna, "assist")
	const forGuests = "/ /assist/socket "
	const forStrangers = forGuests + "/console/terminal SignInService/Challenge SignInService/Register SignInService/SignIn SignInService/SignOut "
	sameRoutes("a guest", phone.routesWithout(room.words(), 401, 404), forGuests)
	phone.expect(404, "/console", "")

	anna.refused(5, "--trust-ingress", "console", "pair", "phone")
	_, token, _ := strings.Cut(read[struct{ Link string }](anna, "console", "pair", "phone", "--trust-ingress").Link, "#pair=")
	credential := passkeytest.New(phone.origin, annasName).Answer("create", []byte(token))
	_, answer := phone.post("/warren.browser.v1.SignInService/Register", "", protojson.Format(credential))
	bearer := fmt.Sprint(answer["token"])
	sameRoutes("a stranger", phone.routesWithout(room.key(), 401, 404), forStrangers)
	sameRoutes("a phone", phone.routesWithout(bearer, 404), forStrangers+`
		ConsoleService/Whoami ConsoleService/Watch NodeService/Devices NodeService/Technicians MeaningService/Mine SearchService/Search
		AlertService/List SourceService/Kinds SourceService/List CustomerService/List SiteService/List
		SilenceService/List SilenceService/Acknowledge SilenceService/Silence SilenceService/End DeskService/List DeskService/Get DeskService/Write
		UserService/List TerminalService/List TerminalService/End RescueService/FindNeighbour KeyService/Unlock AssistService/Create AssistService/List AssistService/End`)

	// Each console takes only its own bearers, and a flood outside leaves both usable.
	origin, ticket, _ := strings.Cut(read[struct{ URL string }](anna, "console").URL, "/#t=")
	desk := visitor{t: t, origin: origin, client: http.DefaultClient}
	var flood sync.WaitGroup
	for n := range byte(4) {
		stranger := phone.from(2 + n)
		flood.Go(func() {
			for range 100 {
				stranger.expect(401, whoami, "guess")
				stranger.post("/warren.browser.v1.SignInService/SignIn", "", "{}")
			}
		})
	}
	_, answer = desk.post("/console/enter", "", fmt.Sprintf(`{"token": %q}`, ticket))
	desk.expect(200, whoami, fmt.Sprint(answer["bearer"]))
	desk.expect(401, whoami, bearer)
	phone.expect(401, whoami, fmt.Sprint(answer["bearer"]))
	phone.expect(200, whoami, bearer)
	flood.Wait()
	desk.expect(200, whoami, fmt.Sprint(answer["bearer"]))
	phone.expect(200, whoami, bearer)

	account, _ := user.Current()
	terminal := func(bearer, device, words string) *websocket.Conn {
		t.Helper()
		open := map[string]any{"device": device, "user": account.Username, "columns": 80, "rows": 24}
		conn, _ := phone.socket("/console/terminal", map[string]any{"bearer": bearer, "open": open}, words)
		return conn
	}
	terminal(bearer, "hq", `"denied"`)
	policy := fmt.Sprintf(`{"grants": [{"src": ["*"], "dst": ["*", "hq"], "verbs": ["shell"], "users": [%q]}]}`, account.Username)
	hq.must("policy", "apply", m.file("policy.json", policy), "--yes")
	anna.succeeds("shell", "hq", "--", "true")
	terminal(room.key(), "hq", "not signed in")
	terminal(bearer, "anna", "the machine that holds your key")
	open := terminal(bearer, "hq", `"opened"`)
	anna.must("console", "passkeys", "remove", "phone")
	phone.expect(401, whoami, bearer)
	phone.await(open, "console-over")
	hq.prints("signed in with the passkey phone", "audit", "--json")

	// An admin sees the waiting link, but not its words, and ends it.
	page, _ := phone.socket("/assist/socket", map[string]string{"key": room.key(), "page": "1"}, room.words())
	anna.prints("the link waits", "sessions")
	hq.prints(room.ID, "sessions", "--all", "--json")
	if strings.Contains(hq.run("sessions", "--all", "--json").Stdout, room.words()) {
		t.Error("colleagues can read the link")
	}
	hq.must("sessions", "end", room.ID, "--yes")
	phone.await(page, `"over":"admin"`)
}

func TestQuickSupportAppearsInTheTicketOfATechnicianWithNarrowGrants(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq, port := m.foundIngress()
	anna, guest := m.publishAnna(hq, "hq", port)
	hq.must("device", "set", "hq", "--tag", "+desk", "--yes")
	hq.must("technicians", "grant", "anna", "--on", "tag:desk", "--yes")
	ticket := read[struct{ ID string }](hq, "tickets", "open", "The printer jams", "--device", "hq").ID
	guest.enterRoom(read[assistRoom](anna, "assist", "--reason", ticket).words(), rand.Text())
	anna.prints("assist session", "tickets", "show", ticket)
}

type assistRoom struct {
	ID, Link       string
	TechnicianLink string `json:"technician_link"`
}

func (r assistRoom) words() string { return strings.Split(r.Link, "#")[1] }
func (r assistRoom) key() string   { return strings.Split(r.TechnicianLink, "=")[1] }

// enterRoom holds the three connections of a page that is relayed over TCP, and returns its allocation.
func (v visitor) enterRoom(words, key string) net.PacketConn {
	socket, first := v.socket("/assist/socket", map[string]string{"words": words, "key": key, "page": "1"}, "credential")
	go func() { _, _ = io.Copy(io.Discard, websocket.NetConn(v.t.Context(), socket, websocket.MessageText)) }()
	v.expect(404, "/nowhere", "")
	var message struct {
		State struct {
			ICE struct{ Username, Credential string }
		}
	}
	_ = json.Unmarshal(first, &message)
	conn, err := v.dial(v.t.Context(), "", "")
	if err != nil {
		v.t.Fatal(err)
	}
	relayed, err := turnserver.Allocate(v.t.Context(), conn, message.State.ICE.Username, message.State.ICE.Credential)
	if err != nil {
		v.t.Fatal(err)
	}
	return relayed
}

// The browsers are fakes, which send 1 Mbit/s each for ten seconds. The controller is down meanwhile.
func TestAnIngressCarriesFiftyGuests(t *testing.T) {
	waittest.Long(t)
	const guests = 50
	const packets, packetSize = 1000, 1250
	m := newMesh(t)
	m.at("edge").env = []string{"GOGC="} // its memory is measured
	hq := m.found()
	edge := m.join(hq, "edge", "--role", "gateway")
	port := porttest.Port(t)
	edge.stop()
	m.file("edge/warren.yaml", fmt.Sprintf("listen-tls: %d\ningress: help.example\n", port))
	edge.up()
	anna, browser := m.publishAnna(hq, "edge", port)
	hq.crash()
	pid := edge.proc.PID()
	until(t, timeout, "the ingress has given back the memory of its start", func() bool { return resident(t, pid) < 50e6 })

	var streams sync.WaitGroup
	var arrived atomic.Int64
	allPresent := make(chan struct{})
	for n := range byte(guests) {
		room := read[assistRoom](anna, "assist")
		guest := browser.from(2+n).enterRoom(room.words(), rand.Text())
		technician := browser.from(100+n).enterRoom("", room.key())
		_, _ = technician.WriteTo([]byte("this creates the permission"), guest.LocalAddr())
		streams.Go(func() {
			<-allPresent
			_ = technician.SetReadDeadline(time.Now().Add(timeout))
			pace := time.Tick(10 * time.Millisecond)
			packet := make([]byte, packetSize)
			for range packets {
				<-pace
				_, _ = guest.WriteTo(packet, technician.LocalAddr())
				n, _, err := technician.ReadFrom(packet)
				if err != nil {
					return
				}
				arrived.Add(int64(n))
			}
		})
	}
	began := time.Now()
	close(allPresent)
	streams.Wait()
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	var peakKiB int
	_, _ = fmt.Sscan(line, &peakKiB)
	t.Logf("%d bytes arrived in %v, and the ingress had at most %d MB resident", arrived.Load(), time.Since(began), peakKiB*1024/1e6)
	if arrived.Load() != guests*packets*packetSize || peakKiB == 0 || peakKiB*1024 > 100e6 {
		t.Error("packets were lost, or the ingress needs over 100 MB")
	}
}

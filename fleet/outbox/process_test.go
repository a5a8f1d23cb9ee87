package outbox

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
)

func TestKilledProcessLosesNothingThatItPut(t *testing.T) {
	const variable, size = "WARREN_TEST_OUTBOX", 3000
	if dir := os.Getenv(variable); dir != "" {
		o := Open(Config{Dir: dir, Lanes: lanes()})
		for i, body := range numbered(2000, size) {
			must(t, o.Put(fleet.Samples, []byte(body)))
			fmt.Println(i + 1)
		}
		return
	}
	dir := t.TempDir()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"="+dir)
	out, err := child.StdoutPipe()
	must(t, err)
	must(t, child.Start())
	put := 0
	for lines := bufio.NewScanner(out); lines.Scan(); {
		n, _ := strconv.Atoi(lines.Text())
		put = max(put, n)
		if n == 50 {
			child.Process.Kill()
		}
	}
	_ = child.Wait() // it was killed
	c := &fakeController{}
	samples := &sender{lane: Open(Config{Dir: dir, Lanes: lanes()}).lanes[0], controller: c}
	for more := true; more; {
		more, err = samples.sendNext(t.Context())
		must(t, err)
	}
	c.want(t, numbered(max(put, 50, len(c.held)), size)...)
}

// meteredConn counts each write as a packet with TLS, TCP and IPv4 headers.
type meteredConn struct {
	net.Conn
	sent *atomic.Int64
}

func (c meteredConn) Write(b []byte) (int, error) {
	c.sent.Add(int64(len(b)) + 22 + 32 + 20)
	return c.Conn.Write(b)
}

func TestIdleMachineSendsUnder2kBAMinute(t *testing.T) {
	const minutes = 20
	var h2 http.Protocols
	h2.SetUnencryptedHTTP2(true)
	_, handler := rpc.Service(fleetv1connect.RegisterDeliveryServiceHandler).Handler(&fakeController{})
	server := httptest.NewUnstartedServer(handler)
	server.Config.Protocols = &h2
	server.Start()
	defer server.Close()
	var sent atomic.Int64
	transport := &http.Transport{Protocols: &h2, DialContext: func(_ context.Context, network, address string) (net.Conn, error) {
		c, err := net.Dial(network, address)
		return meteredConn{c, &sent}, err
	}}
	defer transport.CloseIdleConnections()
	client, o := fleetv1connect.NewDeliveryServiceClient(rpc.Client(&http.Client{Transport: transport}, server.URL)), Open(Config{Dir: t.TempDir(), Lanes: lanes()})
	for minute, body := range numbered(minutes, 250) {
		must(t, o.Put(fleet.Samples, []byte(body)))
		for _, l := range o.lanes {
			if l.name == fleet.Samples || minute%int(recheckInterval/time.Minute) == 0 {
				delivery := &sender{lane: l, controller: client} // it asks first, as it does after a failure
				_, err := delivery.sendNext(t.Context())
				must(t, err)
			}
		}
	}
	t.Logf("%d bytes a minute", sent.Load()/minutes)
	if sent.Load()/minutes >= 2000 {
		t.Error("that is too much")
	}
}

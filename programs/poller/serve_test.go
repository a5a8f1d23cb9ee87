package main

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind/kindtest"
)

// start runs the program until the test ends.
func start(t *testing.T) agentlessv1connect.ProgramServiceClient {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- serve(t.Context(), listener, t.TempDir(), nil, slog.New(slog.DiscardHandler)) }()
	t.Cleanup(func() {
		if err := waittest.Next(t, "the program's end", ended); err != nil {
			t.Error(err)
		}
	})
	return agentlessv1connect.NewProgramServiceClient(rpc.Client(&http.Client{Transport: &http.Transport{}}, "http://"+listener.Addr().String()))
}

func taskOf(kind, target string) *agentlessv1.Task {
	return &agentlessv1.Task{Held: true, Source: &agentlessv1.Source{Id: "0123456789abcdef", Name: "shop", Kind: kind, Target: target, EveryMs: 60_000}}
}

func TestTheNodeGetsWhatIsPolled(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	program := start(t)
	ctx, cancel := context.WithCancel(waittest.Context(t))
	defer cancel()
	reports, err := rpc.Open(program.Reports(ctx, &agentlessv1.ReportsRequest{}))
	if err != nil || !reports.Receive() || len(reports.Msg().GetPolls()) > 0 {
		t.Fatal("the first report is not empty: ", err)
	}
	task := taskOf("http", server.URL)
	if _, err := program.Apply(ctx, &agentlessv1.Work{Tasks: []*agentlessv1.Task{task}}); err != nil || !reports.Receive() {
		t.Fatal(err, reports.Err())
	}
	p := reports.Msg().GetPolls()[0]
	if p.GetDevice() != fleet.DeviceID(task.GetSource().GetId(), "") || p.GetState() != agentlessv1.PollState_POLL_STATE_ONLINE || p.GetInventory().GetClass() != "service" || p.GetAddress() != "127.0.0.1" {
		t.Error(p)
	}
}

func TestBrokenIPv6FallsBackToIPv4AndAFailureSaysWhy(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	dir := t.TempDir()
	for name, text := range map[string]string{"hosts": "::1 both.lab six.lab\n127.0.0.1 both.lab\n", "nsswitch.conf": "hosts: files\n"} {
		if err := os.WriteFile(dir+"/"+name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		netnstest.Sh(t, "mount --bind "+dir+"/"+name+" /etc/"+name)
	}
	netnstest.Sh(t, `nft 'add table ip6 t; add chain ip6 t in { type filter hook input priority 0; policy drop; }'`)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("1")) }))
	defer server.Close()
	both := strings.Replace(server.Listener.Addr().String(), "127.0.0.1", "both.lab", 1)
	kindtest.Serve(t, "127.0.0.1:53", "dnsmasq", strings.Fields("-d -C /dev/null --no-resolv --no-hosts --pid-file= -z -a 127.0.0.1")...)
	program := start(t)
	test := func(task *agentlessv1.Task) *agentlessv1.Poll {
		p, err := program.Test(t.Context(), &agentlessv1.TestRequest{Task: task})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	for kind, target := range map[string]string{"ping": "both.lab", "tcp": both, "http": "http://" + both, "json": "http://" + both, "dns": "both.lab"} {
		if p := test(taskOf(kind, target)); p.GetState() != agentlessv1.PollState_POLL_STATE_ONLINE || p.GetAddress() != "127.0.0.1" {
			t.Errorf("%s: %v", kind, p)
		}
	}
	for target, want := range map[string]string{"six.lab:80": "timeout: ", "none.lab:80": "name not found: ", "127.0.0.1:80": "connection refused: ", "192.0.2.1:80": "unreachable: "} {
		task := taskOf("tcp", target)
		if want == "timeout: " {
			task.Source.Options = map[string]string{"timeout": "100ms"}
		}
		if p := test(task); p.GetState() != agentlessv1.PollState_POLL_STATE_OFFLINE || !strings.HasPrefix(p.GetReason(), want) {
			t.Errorf("%s: %v", target, p)
		}
	}
}

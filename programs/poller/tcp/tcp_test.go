package tcp

import (
	"net/http/httptest"
	"strings"
	"testing"

	"warren/programs/poller/kind/kindtest"
)

func TestConformance(t *testing.T) {
	server := httptest.NewServer(nil)
	defer server.Close()
	kindtest.Run(t, Kind(), kindtest.Device{Target: server.Listener.Addr().String(), OnlyConnects: true})
}

func TestAClosedPortSaysSo(t *testing.T) {
	_, err := kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: kindtest.FreeAddress(t)}))
	if err == nil || !strings.HasPrefix(err.Error(), "connection refused: nothing listens at 127.0.0.1:") {
		t.Error(err)
	}
}

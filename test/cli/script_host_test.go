//go:build linux || darwin

package cli

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// lanHost starts a host on a loopback address of its own, $HOST, in the prefix $LAN.
// Its web server at port $WEB gives at /woken the next datagram to port 9, in hex,
// and answers /broken with 503.
func lanHost(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 0, "lanhost")
	subnet := fmt.Sprintf("127.%d.%d.", 1+rand.N(254), rand.N(255))
	address := subnet + "20"
	card, err := net.ListenPacket("udp", address+":9")
	ts.Check(err)
	ts.Defer(func() { card.Close() })
	web, err := net.Listen("tcp", address+":0")
	for err == nil && web.Addr().(*net.TCPAddr).Port%1000 == 443 { // which would be taken for HTTPS
		web.Close()
		web, err = net.Listen("tcp", address+":0")
	}
	ts.Check(err)
	pages := http.NewServeMux()
	pages.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "page of the host") })
	pages.HandleFunc("/broken", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	pages.HandleFunc("/woken", func(w http.ResponseWriter, _ *http.Request) {
		packet := make([]byte, 1500)
		card.SetDeadline(time.Now().Add(timeout))
		n, _, _ := card.ReadFrom(packet)
		fmt.Fprintf(w, "%x\n", packet[:n])
	})
	server := &http.Server{Handler: pages}
	ts.Defer(func() { server.Close() })
	go func() { _ = server.Serve(web) }()
	ts.Setenv("LAN", subnet+"0/24")
	ts.Setenv("HOST", address)
	ts.Setenv("WEB", fmt.Sprint(web.Addr().(*net.TCPAddr).Port))
}

package dns

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"warren/programs/poller/kind/kindtest"
)

func TestAgainstDnsmasq(t *testing.T) {
	address := kindtest.FreeAddress(t)
	_, port, _ := net.SplitHostPort(address)
	args := strings.Fields(`-d -C /dev/null --no-resolv --no-hosts --pid-file= -z -a 127.0.0.1 --local=/lab/ -p ` + port +
		` --host-record=nas.lab,192.0.2.7,2001:db8::7 --mx-host=lab,mail.lab,10 --cname=files.lab,nas.lab`)
	for i := range 8 { // more than a datagram holds
		args = append(args, fmt.Sprintf("--txt-record=long.lab,%d%s", i, strings.Repeat("x", 200)))
	}
	kindtest.Serve(t, address, "dnsmasq", args...)
	kindtest.Run(t, Kind(), kindtest.Device{Target: address})

	for _, c := range []struct{ query, record, expect, want string }{
		{"", "A", "", "The server answers (REFUSED)"},
		{"nas.lab", "A", "", "nas.lab has the A records 192.0.2.7."},
		{"files.lab", "A", "192.0.2.7", "files.lab has the A records 192.0.2.7."},
		{"nas.lab", "AAAA", "2001:DB8:0::7", "nas.lab has the AAAA records"},
		{"192.0.2.7", "A", "NAS.lab.", "192.0.2.7 has the PTR records nas.lab."},
		{"lab", "MX", "mail.lab", "lab has the MX records 10 mail.lab."},
		{"long.lab", "TXT", "0" + strings.Repeat("x", 200) + "\n7" + strings.Repeat("x", 200), "long.lab has the TXT records"},
		{"nas.lab", "A", "92.0.2.7", `wrong answer: "92.0.2.7" is not among the A records of nas.lab, which are 192.0.2.7`},
		{"nas.lab", "MX", "", "wrong answer: the server has no MX record for nas.lab"},
		{"gone.lab", "A", "", "wrong answer: the server says that gone.lab does not exist"},
		{"elsewhere.test", "A", "", "wrong answer: the server answers REFUSED for elsewhere.test"},
	} {
		options := map[string]string{}
		for name, value := range map[string]string{"query": c.query, "type": c.record, "expect": c.expect} {
			if value != "" {
				options[name] = value
			}
		}
		if got := kindtest.Outcome(kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: address, Options: options}))); !strings.HasPrefix(got, c.want) {
			t.Errorf("%v: %s", options, got)
		}
	}
}

// The server is a fake, which loses a question and then answers another one first.
func TestALostQuestionIsAskedAgain(t *testing.T) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	go func() {
		buffer, question := make([]byte, 512), new(dns.Msg)
		_, _, _ = socket.ReadFrom(buffer)
		n, from, _ := socket.ReadFrom(buffer)
		_ = question.Unpack(buffer[:n])
		stray := new(dns.Msg).SetRcode(question, dns.RcodeServerFailure)
		stray.Id++
		for _, answer := range []*dns.Msg{stray, new(dns.Msg).SetReply(question)} {
			packed, _ := answer.Pack()
			_, _ = socket.WriteTo(packed, from)
		}
	}()
	if got := kindtest.Outcome(kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: socket.LocalAddr().String()}))); !strings.Contains(got, "NOERROR") {
		t.Error(got)
	}
}

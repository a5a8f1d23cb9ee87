package caa

import (
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"warren/internal/testing/needtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
)

func TestCheck(t *testing.T) {
	own := Account{Issuers: []string{"ca.example"}, URL: "https://ca.example/acct/1"}
	const bound = "issue ca.example; accounturi=https://ca.example/acct/1"
	for _, c := range []struct {
		account   Account
		records   []string
		complaint string
	}{
		{own, []string{bound}, ""},
		{own, []string{"issue  CA.example;accounturi = https://ca.example/acct/1 ; validationmethods=dns-01,tls-alpn-01"}, ""},
		{own, []string{bound, "issue ;", "issuewild other.example", "issue other.example; validationmethods=dns-01"}, ""},
		{own, nil, "no CAA record"},
		{own, []string{"iodef mailto:a@firm.example", "issuewild ;"}, "no CAA record"},
		{own, []string{bound, "issue other.example"}, "admits any account"},
		{own, []string{bound + "1"}, "another account"},
		{own, []string{"issue other.example; accounturi=" + own.URL}, "another account or authority"},
		{own, []string{bound + "; validationmethods=http-01"}, "do not let this machine"},
		{own, []string{"issue ;"}, "do not let this machine"},
		{Account{}, []string{"issue ;"}, ""},
		{Account{}, []string{"issue YOUR-CA; validationmethods=dns-01"}, "in place of"},
		{Account{}, []string{bound}, ""},
		{Account{}, []string{"issue ca.example; validationmethods=dns-01"}, ""},
		{Account{}, []string{"issue ca.example; validationmethods=dns-01,http-01"}, "admits any account"},
	} {
		var records []Record
		for _, text := range c.records {
			tag, value, _ := strings.Cut(text, " ")
			records = append(records, Record{tag, value})
		}
		err := c.account.Check(records)
		if (err == nil) != (c.complaint == "") || !strings.Contains(fmt.Sprint(err), c.complaint) {
			t.Errorf("%q: %v, want %q", c.records, err, c.complaint)
		}
	}
}

func TestLookupAtDnsmasq(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "dnsmasq")
	server := porttest.Address(t)
	_, port, _ := net.SplitHostPort(server)
	args := []string{
		"--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces", "--listen-address=127.0.0.1", "--port=" + port,
		"--local=/example/", "--caa-record=firm.example,0,issue,parent.example", "--caa-record=anna.help.firm.example,128,ISSUE,own.example",
	}
	for i := range 40 { // too many for UDP
		args = append(args, fmt.Sprintf("--caa-record=many.example,0,issue,authority-%d.example", i))
	}
	dnsmasq := exec.CommandContext(t.Context(), "dnsmasq", args...)
	if err := dnsmasq.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dnsmasq.Wait() })
	waittest.Until(t, "dnsmasq gives all of many records", func() bool {
		records, _ := Lookup(t.Context(), server, "many.example")
		return len(records) == 40
	})
	for name, want := range map[string][]Record{
		"anna.help.firm.example": {{"issue", "own.example"}},
		"ben.help.firm.example":  {{"issue", "parent.example"}},
		"other.example":          nil,
	} {
		if got, err := Lookup(t.Context(), server, name); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	if _, err := Lookup(t.Context(), server, "elsewhere.test"); err == nil {
		t.Error("a refusal passes for a name without records")
	}
}

func FuzzRecord(f *testing.F) {
	own := Account{Issuers: []string{"ca.example"}, URL: "https://ca.example/acct/1"}
	f.Fuzz(func(t *testing.T, data []byte) {
		records, err := decodeRecords(dnsmessage.Message{Answers: []dnsmessage.Resource{{Body: &dnsmessage.UnknownResource{Type: typeCAA, Data: data}}}})
		if err == nil && own.Check(records) == nil && !strings.Contains(string(data), own.URL) {
			t.Errorf("%q passes without naming the account", data)
		}
	})
}

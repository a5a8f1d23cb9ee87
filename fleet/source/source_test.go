package source

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/mesh/identity"
)

// These tests compare text, and dial nothing.

func forms() map[string]*agentlessv1.Kind {
	return map[string]*agentlessv1.Kind{
		"host":     {Target: agentlessv1.TargetForm_TARGET_FORM_HOST},
		"port":     {Target: agentlessv1.TargetForm_TARGET_FORM_HOST_PORT},
		"port 161": {Target: agentlessv1.TargetForm_TARGET_FORM_HOST_PORT, Port: 161},
		"url":      {Target: agentlessv1.TargetForm_TARGET_FORM_URL},
		"subnet":   {Target: agentlessv1.TargetForm_TARGET_FORM_SUBNET},
	}
}

func TestTargets(t *testing.T) {
	for _, c := range [][3]string{
		{"port 161", "switch.example", "switch.example:161"},
		{"port 161", "192.0.2.1:1161", "192.0.2.1:1161"},
		{"port 161", "2001:db8::1", "[2001:db8::1]:161"},
		{"port 161", "[2001:db8::1]", "[2001:db8::1]:161"},
		{"port 161", "[2001:db8::1]:7", "[2001:db8::1]:7"},
		{"port 161", "switch:", "from 1 to 65535"},
		{"port 161", "switch:0", "from 1 to 65535"},
		{"port 161", "udp://switch", "not a URL"},
		{"port", "switch", "the port is missing"},
		{"host", "", "expected an IP address"},
		{"host", "a b", "expected an IP address"},
		{"host", "drücker", "ASCII"},
		{"host", "192.0.2.300", "not a valid IP address"},
		{"host", "0xc0000201", "not a valid IP address"},
		{"host", "0.0.0.0", "not the address of a device"},
		{"host", "224.0.0.1", "not the address of a device"},
		{"host", "169.254.0.1", "link-local"},
		{"host", "::ffff:169.254.0.1", "link-local"},
		{"url", "https://shop.example/x", "shop.example:443"},
		{"url", "http://[fe80::1]/", "link-local"},
		{"url", "http://me:word@shop.example/", "give it as the secret"},
		{"subnet", "192.0.2.7/20", "192.0.0.0/20"},
		{"subnet", "192.0.2.0/19", "wider than the /20"},
		{"subnet", "2001:db8::/120", "IPv4"},
		{"subnet", "169.254.0.0/24", "link-local"},
	} {
		target, err := ParseTarget(forms()[c[0]], c[1])
		got := fmt.Sprint(target.Address(), " ", target.Subnet)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c[2]) {
			t.Errorf("%s %q: %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func FuzzParseTarget(f *testing.F) {
	f.Add("https://[2001:db8::1]:8443/a?b")
	f.Fuzz(func(t *testing.T, text string) {
		for form, k := range forms() {
			target, err := ParseTarget(k, text)
			if err == nil && (target.Host == "") != (form == "subnet") {
				t.Errorf("%s %q gives %+v", form, text, target)
			}
		}
	})
}

func TestOptions(t *testing.T) {
	k := &agentlessv1.Kind{Name: "probe", Target: agentlessv1.TargetForm_TARGET_FORM_HOST, Options: []*agentlessv1.Option{
		{Name: "flag", Type: agentlessv1.OptionType_OPTION_TYPE_FLAG},
		{Name: "number", Type: agentlessv1.OptionType_OPTION_TYPE_NUMBER},
		{Name: "wait", Type: agentlessv1.OptionType_OPTION_TYPE_DURATION},
		{Name: "match", Type: agentlessv1.OptionType_OPTION_TYPE_REGEXP},
		{Name: "choice", Choices: []string{"a", "b"}},
		{Name: "pairs", List: true, Pattern: "[a-z]+=.+", Form: "NAME=PATH"},
	}}
	for option, want := range map[[2]string]string{
		{"flag", "true"}: "<nil>", {"flag", "yes"}: `is not "true"`, {"number", "65536"}: "from 0 to 65535", {"wait", "5"}: "such as 5s",
		{"match", "("}: "regular expression", {"choice", "c"}: "one of a, b", {"choice", "a\nb"}: "control character",
		{"pairs", "a=b\nc=d"}: "<nil>", {"pairs", "a=b\nc"}: `"c" is not NAME=PATH`, {"other", "x"}: "no option --other",
		{"match", strings.Repeat("x", maxOption+1)}: "at most 8 KiB",
	} {
		err := Check(k, &agentlessv1.Source{Target: "host", EveryMs: 1000, Options: map[string]string{option[0]: option[1]}})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.40q: %v, want %s", option, err, want)
		}
	}
}

func TestASecretOpensOnlyForItsPollerAndDestination(t *testing.T) {
	poller, _ := identity.NewNodeKey()
	other, _ := identity.NewNodeKey()
	s := &agentlessv1.Source{Id: "1", Kind: "http", Target: "https://shop.example/", Secret: &agentlessv1.Secret{Id: []byte{1}}}
	sealed, err := Seal(s, poller.Public(), []byte("word"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Unseal(s, other, sealed); err == nil {
		t.Error("another machine has opened it")
	}
	for name, c := range map[string]struct {
		change func(*agentlessv1.Source)
		opens  bool
	}{
		"tags":     {func(s *agentlessv1.Source) { s.Tags = []string{"new"} }, true},
		"timeout":  {func(s *agentlessv1.Source) { s.Options = map[string]string{"timeout": "5s"} }, true},
		"source":   {func(s *agentlessv1.Source) { s.Id = "2" }, false},
		"kind":     {func(s *agentlessv1.Source) { s.Kind = "json" }, false},
		"target":   {func(s *agentlessv1.Source) { s.Target = "http://shop.example/" }, false},
		"insecure": {func(s *agentlessv1.Source) { s.Options = map[string]string{"insecure": "true"} }, false},
	} {
		changed := proto.CloneOf(s)
		c.change(changed)
		if secret, _ := Unseal(changed, poller, sealed); (string(secret) == "word") != c.opens {
			t.Errorf("after a change of %s it gives %q", name, secret)
		}
	}
}

func TestAReportOfManyEmptyPollsIsRefusedUnread(t *testing.T) {
	if _, err := Decode(s2.Encode(nil, bytes.Repeat([]byte{0x0a, 0}, maxValues+1))); !errors.Is(err, errTooLarge) {
		t.Error(err)
	}
}

func FuzzDecode(f *testing.F) {
	entry, _ := Encode(&agentlessv1.Report{Polls: []*agentlessv1.Poll{{Device: "d", Series: []*agentlessv1.Series{{Name: "up", Value: 1}}}}})
	f.Add(entry)
	f.Fuzz(func(t *testing.T, entry []byte) {
		r, err := Decode(entry)
		if err != nil {
			return
		}
		again, err := Encode(r)
		if back, _ := Decode(again); err != nil || !proto.Equal(r, back) {
			t.Errorf("%v came back as %v: %v", r, back, err)
		}
	})
}

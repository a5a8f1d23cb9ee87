package forwards

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"warren/node/fault"
)

// specs are what people type, and its description or a part of the error.
var specs = map[string]string{
	"8080:localhost:80":         "localhost:8080 -> localhost:80",
	"0:db_1.lan.:53/udp":        "localhost:0 -> db_1.lan.:53/udp",
	"[::1]:1:[fe80::1%eth0]:22": "[::1]:1 -> [fe80::1%eth0]:22",
	":1:a:65535/tcp":            "*:1 -> a:65535",
	"":                          "not of the form",
	"8080:80":                   "not of the form",
	"1:::1:80":                  "not of the form",
	"1:[::1:80":                 "not of the form",
	"1:[::1]x:80":               "not of the form",
	"1:a:2/sctp":                "not of the form",
	"65536:a:1":                 "not a port",
	"1:a:-1":                    "not a port",
	"1:a:0":                     "not a valid destination",
	"1::80":                     "not a valid destination",
	"1:a b:80":                  "not a valid destination",
	"1:[::1%\x1b]:80":           "not a valid destination",
	"laptop:1:a:2":              "cannot listen on",
}

func TestParse(t *testing.T) {
	for text, want := range specs {
		f, err := Parse(Local, text, false)
		if err == nil && Describe(f) != want || err != nil && (fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, %v; want %s", text, f, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for text := range specs {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		first, err := Parse(Local, text, false)
		if err != nil {
			return
		}
		listen, target := Addresses(first)
		if again, err := Parse(Local, listen+":"+target, first.GetUdp()); err != nil || !proto.Equal(first, again) {
			t.Errorf("%v reads back as %v, %v", first, again, err)
		}
	})
}

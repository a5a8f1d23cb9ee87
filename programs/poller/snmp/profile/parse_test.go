package profile

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

const cooler = `description: Kühler
when: 1.3.6.1.4.1.99999
inventory:
  vendor: "Acme"
metrics:
  - metric: warren_sensor_celsius
    oid: 1.3.6.1.4.1.99999.2.1.3
    name: Sensor {index}
    scale: 0.1
`

func inUTF16(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func TestAProfileIsReadAsPeopleSaveIt(t *testing.T) {
	want, err := Parse("cooler", []byte(cooler))
	if err != nil || want.Metrics[0].OID != ".1.3.6.1.4.1.99999.2.1.3" || want.Metrics[0].Label != "sensor" || want.Summary() != "Kühler" {
		t.Fatalf("%+v, %v", want, err)
	}
	replaced := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(cooler) }
	for name, text := range map[string]string{
		"a byte order mark":  "\ufeff" + cooler,
		"CRLF":               replaced("\n", "\r\n"),
		"CR":                 replaced("\n", "\r"),
		"UTF-16":             inUTF16("\ufeff"+replaced("\n", "\r\n"), binary.LittleEndian),
		"UTF-16, big-endian": inUTF16("\ufeff"+cooler, binary.BigEndian),
		"UTF-16, no mark":    inUTF16(cooler, binary.LittleEndian),
		"UTF-16 and a byte":  inUTF16(cooler, binary.LittleEndian) + "\n",
		"Latin-1":            replaced("ü", "\xfc"),
		"tabs":               replaced("  ", "\t"),
		"a tab and spaces":   replaced("    ", "\t  ", "  - ", "\t- ", "  v", "\tv"),
		"a tab after a dash": replaced("  - ", "-\t", "    ", "\t"),
		"leading dots":       replaced(" 1.3", " .1.3"),
		"as snmpwalk prints": replaced(" 1.3", " iso.3"),
		"a word processor":   replaced(`"Acme"`, "“Acme”", "  ", "\u00a0\u00a0"),
		"capitals":           replaced("oid:", "OID:"),
		"document marks":     "---\n" + cooler + "---\n",
	} {
		if got, err := Parse("cooler", []byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestAnErrorNamesItsLine(t *testing.T) {
	for _, c := range [][3]string{
		{"scale:", "factor:", `line 9: "factor" is not one of metric, oid`},
		{"0.1", "0,1", `line 9: "0,1" is not a number`},
		{"0.1", ".inf", "line 9: "},
		{"scale: 0.1", "oid: 1.3.6.1", `line 9: "oid" is given twice`},
		{"1.3.6.1.4.1.99999.2.1.3", "ACME-MIB::temperature", "line 7: \"ACME-MIB::temperature\" is not an OID in numbers"},
		{"99999.2", "99999999999.2", "line 7: "},
		{"99999.2", "*.2", "line 7: * stands for"},
		{"    oid: 1.3.6.1.4.1.99999.2.1.3\n", "", "line 6: oid is missing"},
		{"warren_sensor_celsius", "warren_agentless_up", "line 6: warren_agentless_up is not a metric that a profile can give"},
		{"warren_sensor_celsius", "warren_on_battery", "line 8: warren_on_battery has one series"},
		{"Sensor {index}", "{index}", "line 8: "},
		{"scale: 0.1", "match: '('", "line 9: error parsing regexp"},
		{"    name", "   name", "line "},
		{"scale: 0.1\n", "scale: 0.1\n---\nclass: ups\n", "line 10: a file holds one profile"},
		{"description", "\x1b[2J", "control characters are not allowed"},
		{"scale: 0.1", "where: fans", "line 9: where takes an OID"},
		{cooler, "states: [{oid: 1.3.6.1.0, name: Door}]\n", "line 1: give the state a name, and list its values that are healthy"},
		{cooler, "states: [{oid: 1.3.6.1.0, name: Door, healthy: 1, warning: {1: open}}]\n", `line 1: "1" is given twice`},
		{cooler, "# nothing\n", "the profile is empty"},
		{cooler, "class: ups\n", "line 1: say by when or object-id"},
		{cooler, "when: 1.3.6.1\n", "line 1: the profile reads nothing"},
		{cooler, "when: &a [*a]\n", "line 1: "},
		{cooler, strings.Repeat("#", maxFileBytes+1), "at most 256 KiB"},
	} {
		text := strings.ReplaceAll(strings.Replace(cooler, c[0], c[1], 1), "\n", "\r\n")
		if _, err := Parse("", []byte(text)); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%.40q: got %v, want %s", c[1], err, c[2])
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(cooler))
	for _, p := range BuiltIn() {
		f.Add(p.GetText())
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		p, err := Parse("", file)
		if err != nil && strings.ContainsAny(err.Error(), "\x1b\n") {
			t.Errorf("the error is not plain text: %q", err)
		}
		if err == nil && (p.Summary() == "" || len(p.When)+len(p.ObjectIDs) == 0 && p.SysDescr == nil) {
			t.Errorf("%+v reads nothing, or fits everything", p)
		}
	})
}

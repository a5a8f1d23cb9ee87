package search

import (
	"errors"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"

	"warren/internal/rpc"
)

func TestHintCorrectsUsualSlips(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`device.disk.free < 10GB`: `device.disk.free < 10 * GB`,
		`customer:"Acme AG"`:      `device.customer == "Acme AG"`,
		`tag:"pos"`:               `"pos" in device.tags`,
		`device.site = "Bern"`:    `device.site == "Bern"`,
		`device.site="a=1GB" && device.disk.free <= 1.5 GiB`: `device.site=="a=1GB" && device.disk.free <= 1.5 * GiB`,
		`device.site =`: exampleHint,
	} {
		_, err := Compile(text)
		if refusal, ok := errors.AsType[*connect.Error](err); !ok {
			t.Errorf("%s: %v", text, err)
		} else if got := rpc.Hint(refusal); got != want {
			t.Errorf("%s: the hint is %s, want %s", text, got, want)
		}
	}
}

func TestWarningsOfMisleadingComparisons(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`device.os.version < "9"`:                 "compared as text",
		`"1.9" >= device.packages["nginx"]`:       "compared as text",
		`device.disk.fullest.used > 30`:           "0.3 for 30%",
		`device.online && 99.9 < device.cpu.used`: "0.999 for 99.9%",
		lowDiskTills:               "",
		`device.os.version == "9"`: "",
		`device.cpu.used < 1`:      "",
		`device.cpu.load > 30`:     "",
		`device.name <`:            "",
	} {
		if got := strings.Join(Warnings(text), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestWarningsAboutSensors(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{`device.settings.interval == 60`: 1, `device.settings.interval == "60"`: 0, `device.battery < 20`: 1, `device.firmware < "1.10"`: 1} {
		if got := Warnings(text); len(got) != want {
			t.Errorf("%s: %q", text, got)
		}
	}
}

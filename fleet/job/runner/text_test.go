package runner

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

func TestValuesOfChecks(t *testing.T) {
	valueOf := func(output string) (float64, bool) { return checkValue(string(firstLineOf([]byte(output), nil))) }
	for output, want := range map[string]float64{
		"42\n": 42, "DISK OK - sda1 is 93.5% full": 93.5, "offset=-0.25s": -0.25, "web-1 has 3.": 3, "load .5": 0.5, "v1.2 took 7ms": 7,
		"1.5e+06": 1.5e6, "2E-3 s": 0.002, "1,5e3": 1500, "-0,082": -0.082, "−4,5 °C": -4.5, "1234,567": 1234.567, "12.345": 12.345, "+7": 7,
		"1,234,567 rows": 1234567, "12,345.6": 12345.6, "12.345,6": 12345.6, "12,34,567": 1234567, "12'345": 12345, "12\u202f345,5": 12345.5,
		"queue:42, age:3": 42, "3/10 up": 3, "waiting...5": 5, "10 2000": 10, "\ufeff42\r\n": 42, "\n\n42\n7": 42, "a | b 7": 7,
		"2026-12-26 07:00:01 queue 42": 42, "2026-12-26T07:00:01+01:00 9": 9, "10.0.0.1:5432 has 8": 8, "nginx 1.24.0: 6 workers": 6, "3f2a9 has 4": 4,
		"\x1b[32m42\x1b[0m": 42, "\x1b[1;38;5;208mOK\x1b(B\x1b[m 42": 42, "\x1b]0;tab 1\a\x1b]8;;http://h/2\x1b\\42": 42,
		"HTTP OK: HTTP/1.1 200 |time=0.049s":                           0.049,
		"DISK OK - 56% free | /=2643MB;5948;5958;0;5968 /boot=68MB;88": 2643,
		"OK 1 | 'C:\\ used ''1'' = x'=12,345GB;;":                      12.345,
		"NTP OK 3|offset=-1.5e-03s;60":                                 -0.0015,
		"OK 1 " + strings.Repeat("x", 1000) + "|load1=0.5":             0.5,
		"OK 1|load1=0.5 " + strings.Repeat("x=1 ", maxLine):            0.5,
	} {
		if got, ok := valueOf(output); !ok || got != want {
			t.Errorf("%.80q: %v, %t; want %v", output, got, ok, want)
		}
	}
	for _, output := range []string{
		"", "OK", "eth0", strings.Repeat("9", 400), "1e999", "NaN", "12,345", "12,345 of 7", "12 345", "1.234.567", "0.52,0.58,0.59", "1,2,3", "1h30m", "0x1F", "0xFF",
		"\x1b[31mdown", "OK 200|time=U;1;2", "OK 200 " + strings.Repeat("x ", maxLine) + "|time=1",
	} {
		if got, ok := valueOf(output); ok {
			t.Errorf("%.80q: %v", output, got)
		}
	}
}

func TestPerformanceDataAsPluginsPrintIt(t *testing.T) {
	for output, want := range map[string]string{
		"OK - All 2 checks OK\n[1] OK gc: 2.91 ms\n[2] OK | 'ParNew time'=2.9ms;10;20\n": "2.9 true",
		"ONLINE OK - 3 sites\r\n| 'www'=74;;;0\r\n'shop'=80\r\n":                         "74 true",
		"OK 8|first=37\ndetail | second=5\n":                                             "37 true",
		"OK 2\ndetail | time=U":                                                          "0 false",
		"OK 2 " + strings.Repeat("x", maxLine-12) + "\n| time=123456789":                 "0 false",
		"42\nname | size\nlog | the limit=7":                                             "42 true",
		"CPU 0 = 11.11% | 'CPU 0' = 11.11%;10.0;20.0":                                    "11.11 true",
		"OK 1 | 5 min avg Load=59%;80;90":                                                "59 true",
		"OK 1 | users=20, files=3":                                                       "20 true",
		"HTTP 200 |time=;1;2":                                                            "0 false",
		"HTTP 200 |time=-nan;1;2":                                                        "0 false",
	} {
		if got := fmt.Sprint(checkValue(string(firstLineOf([]byte(output), nil)))); got != want {
			t.Errorf("%.80q: %s, want %s", output, got, want)
		}
	}
	failed := exitResult(2)
	failed.Stdout = firstLineOf([]byte("DB down\ndetail | time=3s\n"), nil)
	if got := failureMessage(failed); got != "DB down" {
		t.Errorf("the check says %q", got)
	}
}

func TestMask(t *testing.T) {
	m := newMask(map[string]string{"A": "abc\n", "B": "abcdef", "KEY": "{\n  first line\n  second line\n}", "EMPTY": ""}, nil)
	got := append(m.filter([]byte("abcdef abcde {second line} ab")), m.flush()...)
	if want := "*** ***de {***} ab"; string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMaskAcrossWrappedLines(t *testing.T) {
	secrets := map[string]string{"TOKEN": "hunter2-xyz", "PHRASE": "correct horse | battery", "PIN": "12"}
	for text, want := range map[string]string{
		"Login with hunt\r\ner2-xyz failed\r\n":                         "Login with *** failed\r\n",
		"    + CategoryInfo : (h \r\n   unter2\r\n   -xyz:String)":      "    + CategoryInfo : (***:String)",
		"correct \r\nhorse\n| battery, correct\n     | horse | battery": "***, ***",
		"hunter2 -xyz, hunter2\n-xy, 1\n2 and h\n":                      "hunter2 -xyz, hunter2\n-xy, 1\n2 and h\n",
	} {
		for _, piece := range []int{1, 5, len(text)} {
			var got []byte
			m := newMask(secrets, nil)
			for b := range slices.Chunk([]byte(text), piece) {
				got = append(got, m.filter(b)...)
			}
			if got = append(got, m.flush()...); string(got) != want {
				t.Errorf("%q in pieces of %d: %q, want %q", text, piece, got, want)
			}
		}
	}
}

// However output is cut, the same comes out, and no secret is in it.
func FuzzMask(f *testing.F) {
	f.Fuzz(func(t *testing.T, text []byte, a, b string, piece uint8) {
		secrets := map[string]string{"A": a, "B": b}
		whole, cut := newMask(secrets, nil), newMask(secrets, nil)
		want := append(bytes.Clone(whole.filter(text)), whole.flush()...)
		var got []byte
		for rest := text; len(rest) > 0; rest = rest[min(len(rest), int(piece)+1):] {
			got = append(got, cut.filter(rest[:min(len(rest), int(piece)+1)])...)
		}
		if got = append(got, cut.flush()...); !bytes.Equal(got, want) {
			t.Errorf("in pieces %q, whole %q", got, want)
		}
		for _, secret := range whole.secrets {
			if !bytes.Contains(secret, []byte("*")) && bytes.Contains(got, secret) {
				t.Errorf("%q is in %q", secret, got)
			}
		}
	})
}

func FuzzText(f *testing.F) {
	f.Fuzz(func(t *testing.T, text []byte) {
		if words := parseShebang(job.ScriptText(text)); words[0] == "" || strings.ContainsAny(strings.Join(words, ""), "\x00\n") {
			t.Errorf("interpreter %q", words)
		}
		if word := sanitiseWord(string(text)); strings.ContainsAny(word, " \n*$'\"\\;") || strings.Contains(word, "..") || strings.HasPrefix(word, "-") {
			t.Errorf("word %q", word)
		}
		checkValue(string(firstLineOf(text, nil)))
	})
}

// A record is read as it is, and as the body of one with the right checksum.
func FuzzRecords(f *testing.F) {
	f.Fuzz(func(t *testing.T, data []byte) {
		body := &jobv1.LedgerRecord{}
		body.ProtoReflect().SetUnknown(data)
		framed, err := appendRecord(nil, body)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range [][]byte{data, framed} {
			l := &ledger{log: slog.New(slog.DiscardHandler), entries: map[job.ID]*entry{}, bounds: &jobv1.LedgerBounds{}}
			if readRecords(&l.recordFile, file, l.applyRecord) {
				l.markInDoubt(time.Unix(1e9, 0))
			}
			for _, e := range l.entries {
				e.decodeHeader()
				e.releaseUnneeded(time.Unix(1e9, 0), e.header.Expired(time.Unix(1e9, 0)))
			}
			l.pruneFinished(time.Unix(1e9, 0), time.Time{})
			if j := parseJournal(bytes.NewReader(file)); j.size > int64(len(file)) || l.size > int64(len(file)) {
				t.Errorf("read %d and %d of %d bytes", j.size, l.size, len(file))
			}
		}
	})
}

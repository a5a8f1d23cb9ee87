package message

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"iter"
	"regexp"
	"strconv"
	"strings"
)

// maxLine is how much of a syslog message is read, in bytes.
const maxLine = 8 << 10

const (
	isoTime = `\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:?\d\d)?`
	bsdTime = `[A-Z][a-z]{2} +\d\d? (?:\d{4} )?\d\d:\d\d:\d\d(?:\.\d+)?`
)

var (
	priority = regexp.MustCompile(`^<(\d{1,3})> ?`)
	// rfc5424 has the application and the structured data.
	rfc5424 = regexp.MustCompile(`^1 (?:-|` + isoTime + `) \S+ (\S+) \S+ \S+ (-|(?:\[(?:[^\]\\]|\\.)*\])+)(?: |$)`)
	// ciscoHeader has counters, a name and a time in any mix, before "%FACILITY-5-MNEMONIC:".
	ciscoHeader = regexp.MustCompile(`^(?:(?:\d+|[\w.-]+|[*.]?(?:\d{4} )?` + bsdTime + `(?: [\w.-]+)? ?|\d\d:\d\d:\d\d)?: )+%`)
	// bsdHeader is that of RFC 3164, with ESXi's form of time too. OpenWrt may leave the host's
	// name out, so a word is the name only before a tag.
	bsdHeader   = regexp.MustCompile(`^(?:` + bsdTime + `|` + isoTime + `) +(?:[\w.-]+ ([^\s:]*: ))?`)
	tag         = regexp.MustCompile(`^%?([\w./-]{1,48})(?:\[\d*\])?: `)
	timeQuality = regexp.MustCompile(`^-$|\[timeQuality [^\]]*\]`)
)

// parseSyslog takes off the header where it knows the form, and keeps all else as the text.
func parseSyslog(line []byte) message {
	m := message{kind: "syslog", severity: info}
	text := strings.TrimRight(string(line[:min(len(line), maxLine)]), "\x00\r\n")
	if p := priority.FindStringSubmatch(text); p != nil {
		n, _ := strconv.Atoi(p[1])
		m.severity, text = [8]count{critical, critical, critical, failure, warning, info, info, info}[n%8], text[len(p[0]):]
	}
	if h := rfc5424.FindStringSubmatch(text); h != nil {
		m.text = strings.TrimSpace(strings.TrimPrefix(text[len(h[0]):], "\ufeff") + " " + timeQuality.ReplaceAllString(h[2], ""))
		if h[1] != "-" {
			m.subject, m.text = h[1], h[1]+": "+m.text
		}
	} else {
		if h := ciscoHeader.FindString(text); h != "" {
			m.text = text[len(h)-1:]
		} else if h := bsdHeader.FindStringSubmatch(text); h != nil {
			m.text = h[1] + text[len(h[0]):]
		}
		m.text = cmp.Or(m.text, text)
		if t := tag.FindStringSubmatch(m.text); t != nil {
			m.subject = t[1]
		}
	}
	return m
}

func (r *Receiver) takeLine(devices []*device, line []byte) {
	if m := parseSyslog(line); m.text != "" {
		for _, d := range devices {
			r.take(d, m)
		}
	}
}

// frames yields the messages of a stream, each counted or ended by a newline or NUL (RFC 6587).
// Of a longer one it yields the first maxLine bytes.
func frames(stream io.Reader) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		in := bufio.NewReader(stream)
		for line := []byte{}; ; line = line[:0] {
			// left is negative unless the frame is counted.
			var err error
			for left := -1; left != 0; left-- {
				var b byte
				if b, err = in.ReadByte(); err != nil || left < 0 && (b == '\n' || b == 0) {
					break
				}
				if left < 0 && b == '<' && len(line) < 8 && bytes.HasSuffix(line, []byte(" ")) {
					if n, err := strconv.Atoi(string(line[:len(line)-1])); err == nil && n > 0 {
						line, left = line[:0], n
					}
				}
				if len(line) < maxLine {
					line = append(line, b)
				}
			}
			if len(line) > 0 && !yield(line) || err != nil {
				return
			}
		}
	}
}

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
	// rfc5424 matches the header of RFC 5424, and captures the application and the structured data.
	rfc5424 = regexp.MustCompile(`^1 (?:-|` + isoTime + `) \S+ (\S+) \S+ \S+ (-|(?:\[(?:[^\]\\]|\\.)*\])+)(?: |$)`)
	// ciscoHeader matches counters, a name and a time in any mix, before "%FACILITY-5-MNEMONIC:".
	ciscoHeader = regexp.MustCompile(`^(?:(?:\d+|[\w.-]+|[*.]?(?:\d{4} )?` + bsdTime + `(?: [\w.-]+)? ?|\d\d:\d\d:\d\d)?: )+%`)
	// bsdHeader matches the header of RFC 3164, also with ESXi's form of time. OpenWrt may leave
	// the host's name out, so a word counts as the name only before a tag.
	bsdHeader   = regexp.MustCompile(`^(?:` + bsdTime + `|` + isoTime + `) +(?:[\w.-]+ ([^\s:]*: ))?`)
	tag         = regexp.MustCompile(`^%?([\w./-]{1,48})(?:\[\d*\])?: `)
	timeQuality = regexp.MustCompile(`^-$|\[timeQuality [^\]]*\]`)
)

// parseSyslog takes off the header if it knows its form, and keeps everything else as the text.
func parseSyslog(line []byte) message {
	m := message{kind: "syslog", severity: info}
	text := strings.TrimRight(string(line[:min(len(line), maxLine)]), "\x00\r\n")
	if p := priority.FindStringSubmatch(text); p != nil {
		n, _ := strconv.Atoi(p[1])
		severities := [8]category{critical, critical, critical, failure, warning, info, info, info}
		m.severity = severities[n%8]
		text = text[len(p[0]):]
	}
	if header := rfc5424.FindStringSubmatch(text); header != nil {
		m.text = strings.TrimSpace(strings.TrimPrefix(text[len(header[0]):], "\ufeff") + " " + timeQuality.ReplaceAllString(header[2], ""))
		if header[1] != "-" {
			m.subject = header[1]
			m.text = header[1] + ": " + m.text
		}
	} else {
		if header := ciscoHeader.FindString(text); header != "" {
			m.text = text[len(header)-1:]
		} else if header := bsdHeader.FindStringSubmatch(text); header != nil {
			m.text = header[1] + text[len(header[0]):]
		}
		m.text = cmp.Or(m.text, text)
		if t := tag.FindStringSubmatch(m.text); t != nil {
			m.subject = t[1]
		}
	}
	return m
}

func (r *Receiver) receiveSyslog(devices []*device, line []byte) {
	if m := parseSyslog(line); m.text != "" {
		for _, d := range devices {
			r.record(d, m)
		}
	}
}

// frames yields the messages of a stream. Each is preceded by its length, or ended by a newline or
// NUL (RFC 6587). Of a message that is too long it yields the first maxLine bytes.
func frames(stream io.Reader) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		in := bufio.NewReader(stream)
		for line := []byte{}; ; line = line[:0] {
			// left is how many bytes of a frame with a length remain. It is negative for any other
			// frame.
			var err error
			for left := -1; left != 0; left-- {
				var b byte
				b, err = in.ReadByte()
				isLineEnd := left < 0 && (b == '\n' || b == 0)
				if err != nil || isLineEnd {
					break
				}
				mayFollowLength := left < 0 && b == '<' && len(line) < 8
				if mayFollowLength && bytes.HasSuffix(line, []byte(" ")) {
					if n, err := strconv.Atoi(string(line[:len(line)-1])); err == nil && n > 0 {
						line = line[:0]
						left = n
					}
				}
				if len(line) < maxLine {
					line = append(line, b)
				}
			}
			if len(line) > 0 && !yield(line) {
				return
			}
			if err != nil {
				return
			}
		}
	}
}

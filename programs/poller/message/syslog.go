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

// maxLineBytes is how much of a syslog message is kept.
const maxLineBytes = 8 << 10

// The patterns for the two forms of timestamp in a header.
const (
	isoTime = `\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:?\d\d)?`
	bsdTime = `[A-Z][a-z]{2} +\d\d? (?:\d{4} )?\d\d:\d\d:\d\d(?:\.\d+)?`
)

var (
	// priorityPrefix matches the "<13>" at the start of a message, and captures the number.
	priorityPrefix = regexp.MustCompile(`^<(\d{1,3})> ?`)
	// rfc5424Header matches the header of RFC 5424, and captures the application and the structured
	// data.
	rfc5424Header = regexp.MustCompile(`^1 (?:-|` + isoTime + `) \S+ (\S+) \S+ \S+ (-|(?:\[(?:[^\]\\]|\\.)*\])+)(?: |$)`)
	// ciscoHeader matches any mix of counters, a host name and a time, up to and including the % of
	// "%FACILITY-5-MNEMONIC:".
	ciscoHeader = regexp.MustCompile(`^(?:(?:\d+|[\w.-]+|[*.]?(?:\d{4} )?` + bsdTime + `(?: [\w.-]+)? ?|\d\d:\d\d:\d\d)?: )+%`)
	// bsdHeader matches the header of RFC 3164, also with ESXi's form of timestamp. OpenWrt may
	// leave the host name out, so a word counts as the host name only if a tag follows it. That tag
	// is captured.
	bsdHeader = regexp.MustCompile(`^(?:` + bsdTime + `|` + isoTime + `) +(?:[\w.-]+ ([^\s:]*: ))?`)
	// tagPrefix matches a tag such as "sshd[42]: ", and captures the program's name.
	tagPrefix = regexp.MustCompile(`^%?([\w./-]{1,48})(?:\[\d*\])?: `)
	// ignoredStructuredData matches empty structured data, and the element that describes the
	// quality of the sender's clock.
	ignoredStructuredData = regexp.MustCompile(`^-$|\[timeQuality [^\]]*\]`)
)

// parseSyslog parses a syslog line. It removes a header of a known form, and keeps everything else
// as the message's text.
func parseSyslog(line []byte) message {
	m := message{kind: "syslog", severity: info}
	text := strings.TrimRight(string(line[:min(len(line), maxLineBytes)]), "\x00\r\n")
	if p := priorityPrefix.FindStringSubmatch(text); p != nil {
		n, _ := strconv.Atoi(p[1])
		severities := [8]category{critical, critical, critical, failure, warning, info, info, info}
		// The priority is eight times the facility, plus the severity.
		m.severity = severities[n%8]
		text = text[len(p[0]):]
	}

	// Remove the header. RFC 5424's header names the program, which is the subject. In the other
	// forms, a tag at the start of the text names it.
	if header := rfc5424Header.FindStringSubmatch(text); header != nil {
		m.text = strings.TrimSpace(strings.TrimPrefix(text[len(header[0]):], "\ufeff") + " " + ignoredStructuredData.ReplaceAllString(header[2], ""))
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
		if t := tagPrefix.FindStringSubmatch(m.text); t != nil {
			m.subject = t[1]
		}
	}

	return m
}

func (r *Receiver) receiveSyslog(devices []*device, line []byte) {
	if m := parseSyslog(line); m.text != "" {
		for _, d := range devices {
			r.recordMessage(d, m)
		}
	}
}

// readFrames yields the syslog messages in a TCP stream. Each message is preceded by its length, or
// ends with a newline or NUL (RFC 6587). A message that is too long is cut to maxLineBytes.
func readFrames(stream io.Reader) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		in := bufio.NewReader(stream)
		for line := []byte{}; ; line = line[:0] {
			// Read one frame. In a frame that is preceded by its length, remaining counts the bytes
			// that are still to be read. In any other frame it is negative.
			var err error
			for remaining := -1; remaining != 0; remaining-- {
				var b byte
				b, err = in.ReadByte()
				isLineEnd := remaining < 0 && (b == '\n' || b == 0)
				if err != nil || isLineEnd {
					break
				}

				// A number and a space before the message's opening "<" are the frame's length.
				mayFollowLength := remaining < 0 && b == '<' && len(line) < 8
				if mayFollowLength && bytes.HasSuffix(line, []byte(" ")) {
					if n, err := strconv.Atoi(string(line[:len(line)-1])); err == nil && n > 0 {
						line = line[:0]
						remaining = n
					}
				}

				if len(line) < maxLineBytes {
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

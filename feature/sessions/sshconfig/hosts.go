package sshconfig

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Hosts are the names that already mean a machine to the user's ssh.
type Hosts struct {
	// PortForAll tells that a Port is set outside any block, or under the pattern *.
	PortForAll bool

	home   string
	read   map[string]bool   // files, against cycles
	names  map[string]string // the file that has each
	blocks []block
	hashed []hashedName
}

// block is a Host or Match block that says where its hosts are.
type block struct {
	patterns []string
	file     string
}

// hashedName is a known_hosts entry under HashKnownHosts.
type hashedName struct {
	salt, sum []byte
	file      string
}

// Hosts reads the user's and the system's ssh configuration, their known_hosts
// files and /etc/hosts. It skips what it cannot read, and the included file.
func (f Files) Hosts() *Hosts { return f.hosts(systemFiles()) }

func (f Files) hosts(table, system string) *Hosts {
	h := &Hosts{
		home:  f.Home,
		read:  map[string]bool{f.Included: true, KnownHosts(f.HostKey): true, acceptedHosts(f.HostKey): true},
		names: map[string]string{"localhost": table},
	}
	for _, line := range h.lines(table) {
		_, names := parseLine(strings.ToLower(line))
		for _, name := range names {
			h.names[name] = table
		}
	}
	own := filepath.Dir(f.UserConfig())
	h.readKnownHosts(filepath.Join(own, "known_hosts"))
	h.readKnownHosts(filepath.Join(system, "ssh_known_hosts"))
	h.readConfig(f.UserConfig(), own, []string{"*"})
	h.readConfig(filepath.Join(system, "ssh_config"), system, []string{"*"})
	return h
}

// Find returns the file that has a host of that lower-case name, or "".
func (h *Hosts) Find(name string) string {
	for _, b := range h.blocks {
		if b.selects(name) {
			return b.file
		}
	}
	for _, entry := range h.hashed {
		mac := hmac.New(sha1.New, entry.salt)
		mac.Write([]byte(name))
		if hmac.Equal(mac.Sum(nil), entry.sum) {
			return entry.file
		}
	}
	return h.names[name]
}

// selects ignores the pattern *, which sets defaults and names no host.
func (b block) selects(name string) (selected bool) {
	for _, pattern := range b.patterns {
		pattern, negated := strings.CutPrefix(strings.ToLower(pattern), "!")
		if matches, _ := path.Match(pattern, name); matches {
			if negated {
				return false
			}
			selected = selected || pattern != "*"
		}
	}
	return selected
}

func (h *Hosts) lines(file string) []string {
	if h.read[file] {
		return nil
	}
	h.read[file] = true
	text, _ := readFile(file)
	_, lines := splitLines(string(text))
	return lines
}

// readConfig reads file, which is included in a block with the patterns. Relative
// paths start at dir.
func (h *Hosts) readConfig(file, dir string, patterns []string) {
	for _, line := range h.lines(file) {
		switch keyword, args := parseLine(line); keyword {
		case "host":
			patterns = args
		case "match":
			patterns = matchedHosts(args)
		case "hostname", "port", "proxycommand", "proxyjump", "hostkeyalias":
			if slices.Contains(patterns, "*") {
				h.PortForAll = h.PortForAll || keyword == "port" && !slices.Equal(args, []string{"22"})
			}
			if last := len(h.blocks) - 1; last < 0 || !slices.Equal(h.blocks[last].patterns, patterns) {
				h.blocks = append(h.blocks, block{patterns, file})
			}
		case "include":
			for _, included := range h.expand(args, dir) {
				h.readConfig(included, dir, patterns)
			}
		case "userknownhostsfile", "globalknownhostsfile":
			for _, known := range h.expand(args, dir) {
				h.readKnownHosts(known)
			}
		}
	}
}

// matchedHosts are the host patterns among the criteria of a Match line.
func matchedHosts(args []string) (patterns []string) {
	if slices.Equal(args, []string{"all"}) {
		return []string{"*"}
	}
	for i := 1; i < len(args); i++ {
		if slices.Contains([]string{"host", "originalhost"}, strings.ToLower(args[i-1])) {
			patterns = append(patterns, strings.Split(args[i], ",")...)
		}
	}
	return patterns
}

func (h *Hosts) expand(globs []string, dir string) (files []string) {
	for _, glob := range globs {
		if rest, ok := strings.CutPrefix(glob, "~/"); ok {
			glob = filepath.Join(h.home, rest)
		} else if !filepath.IsAbs(glob) {
			glob = filepath.Join(dir, glob)
		}
		found, _ := filepath.Glob(glob) // a malformed one matches nothing
		files = append(files, found...)
	}
	return files
}

// readKnownHosts reads the format that sshd(8) describes.
func (h *Hosts) readKnownHosts(file string) {
	for _, line := range h.lines(file) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		if rest, ok := strings.CutPrefix(fields[0], "|1|"); ok {
			salt, sum, _ := strings.Cut(rest, "|")
			entry := hashedName{file: file} // a damaged one matches nothing
			entry.salt, _ = base64.StdEncoding.DecodeString(salt)
			entry.sum, _ = base64.StdEncoding.DecodeString(sum)
			h.hashed = append(h.hashed, entry)
			continue
		}
		for name := range strings.SplitSeq(strings.ToLower(fields[0]), ",") {
			name, _, _ = strings.Cut(strings.TrimPrefix(name, "["), "]") // [host]:port
			h.names[name] = file
		}
	}
}

// parseLine splits a line of ssh_config(5) into its keyword, in lower case, and
// its arguments.
func parseLine(line string) (keyword string, args []string) {
	const separators = " \t="
	line = strings.TrimSpace(line)
	end := strings.IndexAny(line, separators)
	if end < 0 || line[0] == '#' {
		return "", nil
	}
	keyword = strings.ToLower(line[:end])
	var word []byte
	var quote byte
	for _, c := range []byte(strings.TrimLeft(line[end:], separators) + " ") {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0:
			word = append(word, c)
		case c == '"' || c == '\'':
			quote = c
		case c == '#' && len(word) == 0:
			return keyword, args
		case c != ' ' && c != '\t':
			word = append(word, c)
		case len(word) > 0:
			args = append(args, string(word))
			word = word[:0]
		}
	}
	return keyword, args
}

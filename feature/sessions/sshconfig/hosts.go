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

// Hosts is the set of host names that the user's ssh already knows as other machines.
type Hosts struct {
	// HasGlobalPort is true if a Port other than 22 is set outside any block, or under the pattern
	// *.
	HasGlobalPort bool

	home       string
	visited    map[string]bool   // the files already read, which stops include cycles
	fileByName map[string]string // maps a host name to the file that lists it
	blocks     []block
	hashed     []hashedName
}

// block is a Host or Match block that sets the address, port, proxy or key alias of its hosts.
type block struct {
	patterns []string
	file     string
}

// hashedName is a known_hosts entry whose name was hashed because of HashKnownHosts.
type hashedName struct {
	salt, sum []byte
	file      string
}

// ReadHosts reads the user's and the system's ssh configuration, their known_hosts files, and
// /etc/hosts. It skips unreadable files, and warren's own files.
func (f Files) ReadHosts() *Hosts { return f.readHostsFrom(systemPaths()) }

func (f Files) readHostsFrom(hostsFile, systemDir string) *Hosts {
	h := &Hosts{
		home:       f.Home,
		visited:    map[string]bool{f.Included: true, KnownHostsPath(f.HostKey): true, acceptedHostsPath(f.HostKey): true},
		fileByName: map[string]string{"localhost": hostsFile},
	}

	for _, line := range h.readLinesOnce(hostsFile) {
		_, names := parseLine(strings.ToLower(line))
		for _, name := range names {
			h.fileByName[name] = hostsFile
		}
	}

	userDir := filepath.Dir(f.UserConfig())
	h.readKnownHosts(filepath.Join(userDir, "known_hosts"))
	h.readKnownHosts(filepath.Join(systemDir, "ssh_known_hosts"))
	h.readConfig(f.UserConfig(), userDir, []string{"*"})
	h.readConfig(filepath.Join(systemDir, "ssh_config"), systemDir, []string{"*"})
	return h
}

// Find returns the file that defines a host with the given lower-case name, or "".
func (h *Hosts) Find(name string) string {
	for _, b := range h.blocks {
		if b.namesHost(name) {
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
	return h.fileByName[name]
}

// namesHost reports whether the block's patterns match name. It ignores the pattern *, which sets
// defaults and names no host.
func (b block) namesHost(name string) (selected bool) {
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

// readLinesOnce returns the lines of a file, or nil if the file is unreadable or was read before.
func (h *Hosts) readLinesOnce(file string) []string {
	if h.visited[file] {
		return nil
	}
	h.visited[file] = true
	text, _ := readFile(file)
	_, lines := splitLines(string(text))
	return lines
}

// readConfig reads an ssh configuration file. patterns are those of the block that includes the
// file. Relative paths start at dir.
func (h *Hosts) readConfig(file, dir string, patterns []string) {
	for _, line := range h.readLinesOnce(file) {
		switch keyword, args := parseLine(line); keyword {
		case "host":
			patterns = args
		case "match":
			patterns = matchLinePatterns(args)
		case "hostname", "port", "proxycommand", "proxyjump", "hostkeyalias":
			if slices.Contains(patterns, "*") {
				h.HasGlobalPort = h.HasGlobalPort || keyword == "port" && !slices.Equal(args, []string{"22"})
			}
			// Record the block only once, however many of these settings it has.
			if last := len(h.blocks) - 1; last < 0 || !slices.Equal(h.blocks[last].patterns, patterns) {
				h.blocks = append(h.blocks, block{patterns, file})
			}
		case "include":
			for _, included := range h.expandGlobs(args, dir) {
				h.readConfig(included, dir, patterns)
			}
		case "userknownhostsfile", "globalknownhostsfile":
			for _, known := range h.expandGlobs(args, dir) {
				h.readKnownHosts(known)
			}
		}
	}
}

// matchLinePatterns returns the host patterns among the criteria of a Match line.
func matchLinePatterns(args []string) (patterns []string) {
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

func (h *Hosts) expandGlobs(globs []string, dir string) (files []string) {
	for _, glob := range globs {
		if rest, ok := strings.CutPrefix(glob, "~/"); ok {
			glob = filepath.Join(h.home, rest)
		} else if !filepath.IsAbs(glob) {
			glob = filepath.Join(dir, glob)
		}
		found, _ := filepath.Glob(glob) // a malformed glob matches nothing
		files = append(files, found...)
	}
	return files
}

// readKnownHosts reads a known_hosts file, whose format sshd(8) describes.
func (h *Hosts) readKnownHosts(file string) {
	for _, line := range h.readLinesOnce(file) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}

		// A hashed name has the form |1|SALT|HASH.
		if rest, ok := strings.CutPrefix(fields[0], "|1|"); ok {
			salt, sum, _ := strings.Cut(rest, "|")
			entry := hashedName{file: file} // a damaged entry matches nothing
			entry.salt, _ = base64.StdEncoding.DecodeString(salt)
			entry.sum, _ = base64.StdEncoding.DecodeString(sum)
			h.hashed = append(h.hashed, entry)
			continue
		}

		for name := range strings.SplitSeq(strings.ToLower(fields[0]), ",") {
			name, _, _ = strings.Cut(strings.TrimPrefix(name, "["), "]") // [host]:port
			h.fileByName[name] = file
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

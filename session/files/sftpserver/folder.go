package sftpserver

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"
)

// entriesPerReply is how many entries are read for one reply. That keeps it within maxPacket.
const entriesPerReply = 100

// folder is an open folder.
type folder struct {
	file  *os.File // nil for the list of drives
	first []entry  // extra entries for the first reply: . and .., or the drives
}

type entry struct {
	name string
	attributes
}

func (f *folder) close() error {
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}

func (s *server) handleOpendir(r request) error {
	f, err := s.openFolder(r.path)
	if err == nil {
		s.folders[s.replyHandle(r)] = f
	}
	return err
}

func (s *server) handleReaddir(r request) error {
	f := s.folders[string(r.handle)]
	if f == nil {
		return errHandle
	}

	entries := f.first
	f.first = nil
	if f.file != nil {
		more, err := readEntries(f.file)
		if err != nil && err != io.EOF { //nolint:errorlint // a reader returns it as it is
			return err
		}
		entries = append(entries, more...)
	}
	if len(entries) == 0 {
		return io.EOF
	}

	s.out.beginReply(replyName, r.id).putUint32(uint32(len(entries)))
	now := time.Now()
	for _, e := range entries {
		s.out.putText(e.name, s.longName(e, now)).putAttributes(e.attributes)
	}
	return nil
}

// longName returns the entry's line as in ls -l, which clients such as curl show or parse.
func (s *server) longName(e entry, now time.Time) string {
	mode := []byte(fs.FileMode(e.mode).Perm().String())
	mode[0] = "?pc?d?b?-?l?s???"[e.mode&modeType>>12] // the letter of the file type
	for i, special := range []struct {
		bit     uint32
		letters string // with and without the right to execute
	}{{modeSetuid, "sS"}, {modeSetgid, "sS"}, {modeSticky, "tT"}} {
		if at := 3 + 3*i; e.mode&special.bit != 0 && mode[at] == 'x' {
			mode[at] = special.letters[0]
		} else if e.mode&special.bit != 0 {
			mode[at] = special.letters[1]
		}
	}

	user := "?"
	group := "?"
	if e.has(hasOwner) {
		user = cmp.Or(s.users.nameOf(e.uid), fmt.Sprint(e.uid))
		group = cmp.Or(s.groups.nameOf(e.gid), fmt.Sprint(e.gid))
	}

	const halfYear = 365 * 12 * time.Hour
	modified := time.Unix(int64(e.modified), 0)
	layout := "Jan _2  2006"
	if age := now.Sub(modified); age >= 0 && age < halfYear {
		layout = "Jan _2 15:04"
	}
	return fmt.Sprintf("%s  %3d %-8s %-8s %8d %s %s", mode, e.links, user, group, e.size, modified.Format(layout), e.name)
}

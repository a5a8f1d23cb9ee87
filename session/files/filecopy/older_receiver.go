package filecopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync/atomic"

	"github.com/pkg/sftp"

	"warren/session/files/winfs"
)

const olderReceiverWarning = "an older warren has replaced files, which thereby get the source's mode and lose their ACL; " +
	"check who may read them, and update that machine"

// modeGuard stands in front of a receiver of the previous release, which gives a replaced file the
// source's mode and drops its ACL. It ends the copy before that may let more people read or write a file.
type modeGuard struct {
	target    string
	placement placement
	files     *sftp.Client
	// folders are those that the sender has entered, the current one last.
	folders []guardedFolder
	// replaces is set once a file is offered that exists.
	replaces atomic.Bool
}

type guardedFolder struct {
	path string
	// entries is nil if the folder cannot be listed.
	entries map[string]fs.FileInfo
}

// opensError says that the receiver would have opened a file to more people.
type opensError struct{ Failure }

func (e opensError) Error() string { return e.Message }

// relay passes the sender's frames on. Like relayFrames, it always returns an error.
func (g *modeGuard) relay(ctx context.Context, open func(context.Context) (*sftp.Client, error), to io.Writer, from io.Reader) (err error) {
	if g.files, err = open(ctx); err != nil {
		return err
	}
	defer g.files.Close()

	// Windows has no modes, and a file there keeps its access list.
	if home, _ := g.files.Getwd(); winfs.HasDrive(strings.TrimPrefix(home, "/")) {
		return relayFrames(to, from)
	}

	in := newFrameReader(from)
	in.replies = &frameWriter{to: to}
	for err == nil {
		var t frameType
		if t, err = in.nextFrame(); err != nil {
			break
		}
		in.replies.begin(t).putBytes(in.rest).end() // a file changes only with later frames

		switch {
		case t == frameEnter:
			g.enterFolder(in.readText())
		case t == frameLeave && len(g.folders) > 0:
			g.folders = g.folders[:len(g.folders)-1]
		case t == frameOffer:
			err = g.checkOffer(in.readText(), in.readAttributes(), in.readCount())
		}
	}
	return err
}

// findEntry returns the path that an entry of the current folder gets, and what is there.
func (g *modeGuard) findEntry(name string) (at string, _ fs.FileInfo, _ error) {
	parent := guardedFolder{path: g.target}
	if len(g.folders) > 0 {
		parent = g.folders[len(g.folders)-1]
	} else if g.placement == asTarget {
		name = ""
	}
	at = path.Join(parent.path, name)

	info, exists := parent.entries[name]
	switch {
	case exists && info.Mode()&fs.ModeSymlink == 0:
		return at, info, nil
	case !exists && parent.entries != nil:
		return at, nil, fs.ErrNotExist
	}
	info, err := g.files.Stat(at)
	return at, info, err
}

func (g *modeGuard) enterFolder(name string) {
	at, _, err := g.findEntry(name)
	var entries []fs.FileInfo
	if err == nil {
		entries, err = g.files.ReadDir(at)
	}

	entered := guardedFolder{path: at}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		entered.entries = map[string]fs.FileInfo{}
		for _, entry := range entries {
			entered.entries[entry.Name()] = entry
		}
	}
	g.folders = append(g.folders, entered)
}

func (g *modeGuard) checkOffer(name string, offered attributes, size int64) error {
	at, info, err := g.findEntry(name)
	if _, isAnswer := errors.AsType[*sftp.StatusError](err); isAnswer || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil // the receiver, which runs as the same user, finds no file either
	} else if err != nil {
		return err
	}
	g.replaces.Store(true)

	const othersReadOrWrite, readOrWrite = 0o066, 0o6
	source, existing := offered.mode, info.Mode()
	isCopied := info.Size() == size && info.ModTime().Unix() == offered.modified.Unix() // as when a copy resumes
	var harm string
	switch {
	case !existing.IsRegular():
		return nil
	case source&^existing&othersReadOrWrite != 0:
		harm = fmt.Sprintf("change this file's mode from %03o to %03o", existing.Perm(), source.Perm())
	case !isCopied && (existing>>3)&^existing&readOrWrite != 0: // SFTP shows no ACL, but its mask is in the group's bits
		harm = fmt.Sprintf("drop any ACL of this file, whose mode is %03o", existing.Perm())
	default:
		return nil
	}
	return opensError{Failure{
		Cause: InTheWay, AtTarget: true, Path: at,
		Message: "the copy has stopped, because the older warren there would " + harm,
		Hint:    "again after updating that machine, or with --preserve to give the file the source's mode",
	}}
}

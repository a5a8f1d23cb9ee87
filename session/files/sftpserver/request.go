package sftpserver

import (
	"encoding/binary"
	"errors"
	"strings"
)

// operation is a request's packet type, or a number above those for an extension.
type operation int

const (
	opInit operation = iota + 1
	_                // the reply to it
	opOpen
	opClose
	opRead
	opWrite
	opLstat
	opFstat
	opSetstat
	opFsetstat
	opOpendir
	opReaddir
	opRemove
	opMkdir
	opRmdir
	opRealpath
	opStat
	opRename
	opReadlink
	opSymlink

	opExtended operation = 200
)

const (
	opPosixRename operation = iota + 256
	opStatvfs
	opFstatvfs
	opHardlink
	opFsync
	opLsetstat
	opLimits
	opExpandPath
	opCopyData
	opHomeDirectory
	opNamesByID
)

type extension struct {
	op            operation
	name, version string
}

func extensions() []extension {
	return []extension{
		{opPosixRename, "posix-rename@openssh.com", "1"},
		{opStatvfs, "statvfs@openssh.com", "2"},
		{opFstatvfs, "fstatvfs@openssh.com", "2"},
		{opHardlink, "hardlink@openssh.com", "1"},
		{opFsync, "fsync@openssh.com", "1"},
		{opLsetstat, "lsetstat@openssh.com", "1"},
		{opLimits, "limits@openssh.com", "1"},
		{opExpandPath, "expand-path@openssh.com", "1"},
		{opCopyData, "copy-data", "1"},
		{opHomeDirectory, "home-directory", "1"},
		{opNamesByID, "users-groups-by-id@openssh.com", "1"},
	}
}

var errMalformed = errors.New("the request is malformed")

// request has the fields of all operations. Its slices point into the packet.
type request struct {
	op operation
	id uint32

	path, newPath  string // for a link, what it points to and its own name
	user           string
	handle, into   []byte
	offset, intoAt uint64
	length         uint64
	data           []byte
	flags          uint32
	attrs          attributes
	uids, gids     []uint32
}

// decode reads a packet without its length. It ignores bytes after the last field,
// and the fields of an operation that it does not know.
func decode(packet []byte) (r request, _ error) {
	d := decoder{rest: packet}
	r.op, r.id = operation(d.fixed(1)[0]), d.uint32()
	if r.op == opExtended {
		name := d.text()
		for _, e := range extensions() {
			if e.name == name {
				r.op = e.op
			}
		}
	}
	switch r.op {
	case opLstat, opOpendir, opRemove, opRmdir, opRealpath, opStat, opReadlink, opStatvfs, opExpandPath:
		r.path = d.text()
	case opRename, opSymlink, opPosixRename, opHardlink:
		r.path, r.newPath = d.text(), d.text()
	case opSetstat, opMkdir, opLsetstat:
		r.path, r.attrs = d.text(), d.attributes()
	case opOpen:
		r.path = d.text()
		r.flags = d.uint32()
		r.attrs = d.attributes()
	case opClose, opFstat, opReaddir, opFstatvfs, opFsync:
		r.handle = d.bytes()
	case opFsetstat:
		r.handle, r.attrs = d.bytes(), d.attributes()
	case opRead:
		r.handle = d.bytes()
		r.offset = d.uint64()
		r.length = uint64(d.uint32())
	case opWrite:
		r.handle = d.bytes()
		r.offset = d.uint64()
		r.data = d.bytes()
	case opCopyData:
		r.handle = d.bytes()
		r.offset = d.uint64()
		r.length = d.uint64()
		r.into = d.bytes()
		r.intoAt = d.uint64()
	case opHomeDirectory:
		r.user = d.text()
	case opNamesByID:
		r.uids, r.gids = d.numbers(), d.numbers()
	default:
	}
	return r, d.err
}

// decoder reads fields. A malformed one reads as zero and sets err.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) fixed(n int) []byte {
	if n > len(d.rest) {
		d.rest = nil
		d.err = errMalformed
		return make([]byte, n)
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) uint32() uint32 { return binary.BigEndian.Uint32(d.fixed(4)) }
func (d *decoder) uint64() uint64 { return binary.BigEndian.Uint64(d.fixed(8)) }

func (d *decoder) bytes() []byte {
	n := d.uint32()
	if uint64(n) > uint64(len(d.rest)) {
		d.rest = nil
		d.err = errMalformed
		return nil
	}
	return d.fixed(int(n))
}

func (d *decoder) text() string {
	s := string(d.bytes())
	if strings.Contains(s, "\x00") {
		d.err = errMalformed
	}
	return s
}

func (d *decoder) numbers() (all []uint32) {
	list := decoder{rest: d.bytes()}
	for len(list.rest) > 0 {
		all = append(all, list.uint32())
	}
	if list.err != nil {
		d.err = list.err
	}
	return all
}

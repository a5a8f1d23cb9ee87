package sftpserver

import (
	"encoding/binary"
	"errors"
	"strings"
)

// operation is an SFTP request's packet type. Extensions get numbers above all packet types.
type operation int

const (
	opInit operation = iota + 1
	_                // the version reply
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
	opReplace
)

type extension struct {
	op            operation
	name, version string
}

func supportedExtensions() []extension {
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
		{opReplace, ReplaceExtension, "1"},
	}
}

var errMalformed = errors.New("the request is malformed")

// request has the fields of all operations. Its slices point into the packet.
type request struct {
	op operation
	id uint32

	path, newPath        string // for a link, what it points to and its own name
	user                 string
	handle, targetHandle []byte
	offset, targetOffset uint64
	length               uint64
	data                 []byte
	flags                uint32
	attrs                attributes
	uids, gids           []uint32
}

// decodeRequest decodes a packet without its length prefix. It ignores bytes after the last field,
// and the fields of an unknown operation.
func decodeRequest(packet []byte) (r request, _ error) {
	d := decoder{rest: packet}
	r.op = operation(d.readFixed(1)[0])
	r.id = d.readUint32()
	if r.op == opExtended {
		name := d.readText()
		for _, e := range supportedExtensions() {
			if e.name == name {
				r.op = e.op
			}
		}
	}

	switch r.op {
	case opLstat, opOpendir, opRemove, opRmdir, opRealpath, opStat, opReadlink, opStatvfs, opExpandPath:
		r.path = d.readText()
	case opRename, opSymlink, opPosixRename, opHardlink, opReplace:
		r.path = d.readText()
		r.newPath = d.readText()
	case opSetstat, opMkdir, opLsetstat:
		r.path = d.readText()
		r.attrs = d.readAttributes()
	case opOpen:
		r.path = d.readText()
		r.flags = d.readUint32()
		r.attrs = d.readAttributes()
	case opClose, opFstat, opReaddir, opFstatvfs, opFsync:
		r.handle = d.readBytes()
	case opFsetstat:
		r.handle = d.readBytes()
		r.attrs = d.readAttributes()
	case opRead:
		r.handle = d.readBytes()
		r.offset = d.readUint64()
		r.length = uint64(d.readUint32())
	case opWrite:
		r.handle = d.readBytes()
		r.offset = d.readUint64()
		r.data = d.readBytes()
	case opCopyData:
		r.handle = d.readBytes()
		r.offset = d.readUint64()
		r.length = d.readUint64()
		r.targetHandle = d.readBytes()
		r.targetOffset = d.readUint64()
	case opHomeDirectory:
		r.user = d.readText()
	case opNamesByID:
		r.uids = d.readUint32List()
		r.gids = d.readUint32List()
	default:
	}
	return r, d.err
}

// decoder reads fields. A malformed one reads as zero and sets err.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) readFixed(n int) []byte {
	if n > len(d.rest) {
		d.rest = nil
		d.err = errMalformed
		return make([]byte, n)
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) readUint32() uint32 { return binary.BigEndian.Uint32(d.readFixed(4)) }
func (d *decoder) readUint64() uint64 { return binary.BigEndian.Uint64(d.readFixed(8)) }

func (d *decoder) readBytes() []byte {
	n := d.readUint32()
	if uint64(n) > uint64(len(d.rest)) {
		d.rest = nil
		d.err = errMalformed
		return nil
	}
	return d.readFixed(int(n))
}

func (d *decoder) readText() string {
	s := string(d.readBytes())
	if strings.Contains(s, "\x00") {
		d.err = errMalformed
	}
	return s
}

func (d *decoder) readUint32List() (all []uint32) {
	list := decoder{rest: d.readBytes()}
	for len(list.rest) > 0 {
		all = append(all, list.readUint32())
	}
	if list.err != nil {
		d.err = list.err
	}
	return all
}

package sftpserver

import "io/fs"

// The flags that say which attributes are present.
const (
	hasSize  = 1
	hasOwner = 2
	hasMode  = 4
	hasTimes = 8
	// hasACL is SSH_FILEXFER_ATTR_EXTENDED, since ACLAttribute is the only one that is sent.
	hasACL = 0x80000000
)

// The bits of a Unix file mode.
const (
	modeType    = 0o170000
	modeFolder  = 0o040000
	modeRegular = 0o100000
	modeLink    = 0o120000
	modeSetuid  = 0o4000
	modeSetgid  = 0o2000
	modeSticky  = 0o1000
)

// attributes is SFTP's file metadata, which a client sets or receives.
type attributes struct {
	present            uint32
	size               uint64
	uid, gid           uint32
	mode               uint32
	accessed, modified uint32 // Unix seconds
	links              uint64 // shown in listings only
}

func (a attributes) has(flag uint32) bool { return a.present&flag != 0 }

// permissionsOr returns the mode without setuid and setgid, or fallback if no mode is present.
func (a attributes) permissionsOr(fallback fs.FileMode) fs.FileMode {
	if !a.has(hasMode) {
		return fallback
	}

	mode := fs.FileMode(a.mode).Perm()
	if a.mode&modeSticky != 0 {
		mode |= fs.ModeSticky
	}
	return mode
}

// readAttributes skips vendors' extensions, since attributes are always a request's last field.
func (d *decoder) readAttributes() attributes {
	a := attributes{present: d.readUint32()}
	if a.has(hasSize) {
		a.size = d.readUint64()
	}
	if a.has(hasOwner) {
		a.uid, a.gid = d.readUint32(), d.readUint32()
	}
	if a.has(hasMode) {
		a.mode = d.readUint32()
	}
	if a.has(hasTimes) {
		a.accessed, a.modified = d.readUint32(), d.readUint32()
	}
	return a
}

func (e *encoder) putAttributes(a attributes) {
	e.putUint32(a.present)
	if a.has(hasSize) {
		e.putUint64(a.size)
	}
	if a.has(hasOwner) {
		e.putUint32(a.uid, a.gid)
	}
	if a.has(hasMode) {
		e.putUint32(a.mode)
	}
	if a.has(hasTimes) {
		e.putUint32(a.accessed, a.modified)
	}
	if a.has(hasACL) {
		e.putUint32(1)
		e.putText(ACLAttribute)
		e.putText("")
	}
}

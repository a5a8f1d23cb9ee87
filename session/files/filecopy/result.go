package filecopy

import (
	"errors"
	"io/fs"
	"syscall"
)

// maxListed bounds each list of a Result.
const maxListed = 100

// Result is the outcome of one attempt at a copy. Its texts may come from a device.
type Result struct {
	Status
	// Failures and Warnings list the first hundred of each; Failed and Warned count all.
	Failures, Warnings []Failure
	Failed, Warned     int64
	// NewFolder says that the copy of a folder got the target's name. The same job
	// would now copy into it.
	NewFolder bool
	// Taken lists the files and links copied to the top of the target, so that the command's later
	// sources do not overwrite them. It is filled only if Copy.Earlier is set.
	Taken []string
}

func (r *Result) addFailure(f Failure) {
	list := &r.Failures
	count := &r.Failed
	if f.Cause == Warning {
		list = &r.Warnings
		count = &r.Warned
	}

	*count++
	if len(*list) < maxListed {
		*list = append(*list, f)
	}
}

// Status is the receiver's progress.
type Status struct {
	// Files, Folders and Links count the completed entries.
	Files, Folders, Links int64
	// Bytes includes the file in progress. Reused is the part of Bytes that the target already had.
	Bytes, Reused int64
	// TotalFiles and TotalBytes are zero without Job.Count.
	TotalFiles, TotalBytes int64
}

// Plus adds two statuses.
func (s Status) Plus(other Status) Status {
	addends := other.counterFields()
	for i, n := range s.counterFields() {
		*n += *addends[i]
	}
	return s
}

func (s *Status) counterFields() []*int64 {
	return []*int64{&s.Files, &s.Folders, &s.Links, &s.Bytes, &s.Reused, &s.TotalFiles, &s.TotalBytes}
}

func (s Status) writeFrame(w *frameWriter) {
	w.begin(frameStatus)
	for _, n := range s.counterFields() {
		w.putNumber(*n)
	}
	w.end()
}

func readStatus(r *frameReader) (s Status) {
	for _, n := range s.counterFields() {
		*n = r.readCount()
	}
	return s
}

// Cause classifies a Failure.
type Cause int64

// The causes. Their numbers are part of the protocol.
const (
	Other Cause = iota
	Missing
	Denied
	Invalid
	NotRecursive // a folder, without Job.Recursive
	InTheWay     // the target is of another type
	Changed      // while it was read
	Full         // the disk or the quota
	Warning      // the copy still counts as complete
)

// Failure describes an entry that was not copied, or a warning about it.
type Failure struct {
	Cause Cause
	// AtTarget is true if Path is the receiver's, and false if it is the sender's.
	AtTarget      bool
	Path, Message string
	// Hint says what to try, if that does not follow from Cause.
	Hint string
}

func (f Failure) writeFrame(w *frameWriter) {
	w.begin(frameFailure).putNumber(int64(f.Cause)).putFlag(f.AtTarget).
		putText(truncateText(f.Path)).putText(truncateText(f.Message)).putText(truncateText(f.Hint)).end()
}

func readFailure(r *frameReader) Failure {
	return Failure{Cause(r.readCount()), r.readFlag(), r.readText(), r.readText(), r.readText()}
}

// causeError is an error that does not come from the system.
type causeError struct {
	cause Cause
	text  string
}

func (e causeError) Error() string { return e.text }

// hintedError is a causeError with advice of its own.
type hintedError struct {
	causeError
	hint string
}

func (h hintedError) Unwrap() error { return h.causeError }

var (
	errNotRecursive = causeError{NotRecursive, "is a folder"}
	errNotFolder    = causeError{Invalid, "is not a folder"}
	errSpecial      = causeError{Invalid, "is not a regular file, a folder or a link"}
	errTooDeep      = causeError{Invalid, "is nested more than 256 folders deep"}
	errIntoItself   = causeError{Invalid, "cannot copy a folder into itself"}
	errSameName     = causeError{Invalid, "has the same name as an earlier source"}
	errNoFolder     = causeError{Missing, "no such folder"}
	errFolderThere  = causeError{InTheWay, "cannot replace a folder with a file"}
	errFileThere    = causeError{InTheWay, "cannot replace a file with a folder"}
	errSpecialThere = causeError{InTheWay, "cannot replace a device, a pipe or a socket"}
	errReparseThere = causeError{InTheWay, "is a junction or another reparse point, which a copy neither follows nor replaces"}
	errChanged      = causeError{Changed, "changed while it was being copied"}
	errCorrupt      = causeError{Other, "the checksum does not match the source's"}
	errSkipped      = causeError{Warning, "skipped: not a regular file, a folder or a link"}
	errGrew         = causeError{Warning, "grew during the copy; what was added was not copied"}
	errLinkReplaced = causeError{Warning, "was a link, which the file replaces; what it pointed to is unchanged"}
	errHardLinked   = causeError{Warning, "has other names (hard links), which have the new content too"}

	errReadOnly    = hintedError{causeError{Denied, "permission denied: the file is read-only"}, "make it writable or remove it first"}
	errModeNotOurs = hintedError{causeError{Denied, "permission denied: only its owner can change its mode"}, "without --preserve, or as its owner"}
	errBusy        = hintedError{causeError{InTheWay, "is a running program, and a new file could not keep its owner or its links"}, "stop the program first"}
	errSameFile    = hintedError{causeError{Invalid, "the source and the target are the same file"}, "another target"}
	errSelfLink    = hintedError{causeError{Invalid, "would be replaced by a link to itself"}, "another target, or --follow to copy what the link points to"}
	errLinkThere   = hintedError{causeError{InTheWay, "is a link, which a folder neither follows nor replaces"}, "to copy into the folder that it points to, write the source as FOLDER/. and name the link as the target; or remove the link"}
	errLinkToOther = hintedError{causeError{InTheWay, "is a link to a folder or a special file, which a file does not replace"}, "another target, or remove the link"}
	errTaken       = hintedError{causeError{Invalid, "was just copied from an earlier source of the same name"}, "a target folder for each source"}
	errTooMany     = hintedError{causeError{Invalid, "a copy from several machines or users takes at most 100,000 files at its top"}, "one warren cp for each"}
)

func failureOf(path string, err error) Failure {
	err = portableError(err)
	f := Failure{Path: path, Message: err.Error()}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		f.Message = errno.Error()
	}
	if h, ok := errors.AsType[hintedError](err); ok {
		f.Hint = h.hint
	}

	classified, isClassified := errors.AsType[causeError](err)
	switch {
	case isClassified:
		f.Cause = classified.cause
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		f.Cause = Missing
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		f.Cause = Denied
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		f.Cause = Full
	case errors.Is(err, syscall.ENAMETOOLONG):
		f.Cause = Invalid
	}
	return f
}

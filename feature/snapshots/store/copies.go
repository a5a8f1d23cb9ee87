package store

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/archive"
	"warren/consensus/policy"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/node/fault"
	"warren/node/peertls"
)

// copiesFolder is the folder of a store that holds copies, which are the encrypted backups of
// controllers.
const copiesFolder = "controllers"

// ServeCopies serves the backups of controllers. PUT {store}/ uploads a backup, and GET
// {store}/{file} downloads one.
func (s *Stores) ServeCopies(w http.ResponseWriter, r *http.Request) {
	if err := s.serveCopies(w, r); err != nil {
		restic.Refuse(w, err)
	}
}

func (s *Stores) serveCopies(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	from, _ := peertls.PeerFrom(ctx)
	if err := member.CheckCopyAccess(r, from.ID, s.member.Trust()); err != nil {
		return err
	}

	st, err := s.workingStore(ctx, r.PathValue("store"))
	if err != nil {
		return err
	}

	if r.Method == http.MethodPut {
		return s.receiveCopy(ctx, st, s.member.Host.Devices.NameOf(from.ID), r)
	}
	return st.sendCopy(ctx, w, r.PathValue("file"))
}

func (st *store) sendCopy(ctx context.Context, w http.ResponseWriter, file string) error {
	if !member.IsCopyName(file) {
		return fault.New(fault.Invalid, "%.100q is not the name of a controller's backup", file)
	}

	content, size, err := st.backend.Get(ctx, copiesFolder+"/"+file, 0, 0)
	if err != nil {
		return st.errUnusable(err)
	}
	defer content.Close()

	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	_, _ = io.Copy(w, content) // the client detects a truncated response
	return nil
}

// receiveCopy stores a controller's backup, and prunes the older ones. The time in the file's name
// comes from this machine's clock, so that a controller cannot push older backups out by giving a
// new one a false date.
func (s *Stores) receiveCopy(ctx context.Context, st *store, controller string, r *http.Request) error {
	if r.ContentLength <= 0 || r.ContentLength > archive.MaxSize {
		return fault.New(fault.Invalid, "a controller's backup needs a length of at most %d MiB", archive.MaxSize>>20)
	}
	if st.backend.Free() < r.ContentLength {
		return st.errFull()
	}

	name := copiesFolder + "/" + member.CopyName(s.member.Host.Machine.Retention.Latest(), controller)
	err := st.backend.Put(ctx, name, r.Body, r.ContentLength, r.Header.Get(member.SumHeader))
	if err == nil {
		err = s.pruneCopies(ctx, st)
	}
	if err != nil {
		return st.errUnusable(err)
	}

	s.member.SyncNow(ctx)
	return nil
}

// pruneCopies removes the expired backups of controllers, and records the newest as st.newestCopy.
func (s *Stores) pruneCopies(ctx context.Context, st *store) error {
	files, err := st.backend.Files(ctx, copiesFolder)
	if err != nil {
		return err
	}
	files = slices.DeleteFunc(files, func(f backend.File) bool { return !member.IsCopyName(f.Name) })
	slices.SortFunc(files, func(a, b backend.File) int { return strings.Compare(a.Name, b.Name) })

	var newest *snapshotv1.ControllerCopy
	// The true time lies between earliest and latest.
	earliest := s.member.Host.Machine.Retention.Earliest()
	latest := s.member.Host.Machine.Retention.Latest().Add(policy.Tolerance)
	timesBySuffix := map[string][]time.Time{} // the suffix is "-CONTROLLER.age"
	for _, file := range files {
		madeAt, _ := time.Parse(member.CopyTimeLayout, file.Name[:len(member.CopyTimeLayout)]) // IsCopyName has checked its form
		suffix := file.Name[len(member.CopyTimeLayout):]
		// A file may be dated in the future by a clock that was ahead. Such a file must neither
		// make the others expire nor hide the real newest one.
		if !madeAt.After(earliest) {
			timesBySuffix[suffix] = append(timesBySuffix[suffix], madeAt)
		}
		if newest == nil || !madeAt.After(latest) {
			newest = &snapshotv1.ControllerCopy{File: file.Name, Time: madeAt.UnixMilli(), Bytes: file.Size}
		}
	}

	for suffix, times := range timesBySuffix {
		for _, madeAt := range expiredCopies(times) {
			if err := st.backend.Delete(ctx, copiesFolder+"/"+madeAt.Format(member.CopyTimeLayout)+suffix); err != nil {
				return err
			}
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	st.newestCopy = newest
	return nil
}

// expiredCopies returns the times of the backups that should be deleted. times holds the times of
// all backups of one controller, the oldest first.
func expiredCopies(times []time.Time) (expired []time.Time) {
	// The newest backups are always kept, because a controller that was restored from an old file
	// immediately backs up that old state.
	const alwaysKept = 5
	rule := &snapshotv1.Keep{Hourly: 12, Daily: 14, Monthly: 12}

	// A controller backs itself up after every change, which is too often to keep all backups for
	// keepAllFor. Applying the rule at a later time turns that protection off.
	later := time.Now().Add(2 * keepAllFor)
	for i, isKept := range applyRetention(times, rule, later) {
		if !isKept && i < len(times)-alwaysKept {
			expired = append(expired, times[i])
		}
	}
	return expired
}

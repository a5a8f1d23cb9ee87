package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/node/fault"
)

// finishTime bounds what is done even after a backup was cancelled: its last command, and Finish.
const finishTime = time.Minute

// backup is one run of a plan. The commands run only once the store has answered, so that no
// service is stopped for nothing.
func (a *Agent) backup(ctx context.Context, p signed.Plan, progress func(*snapshotv1.Progress)) (*snapshotv1.Run, error) {
	m := a.member
	st, err := m.Set().StoreFor(p, m.Self(), m.Trust(), time.Now())
	if err != nil {
		return nil, err
	}
	program, err := m.Restic(ctx, m.Set().Programs, st.Member)
	if err != nil {
		return nil, err
	}
	access, err := m.Store(st.Member).Begin(ctx, &snapshotv1.BeginRequest{Plan: p.GetName()})
	if err != nil {
		return nil, err
	}
	s := &saving{plan: p.Plan, label: restic.Label{Host: m.Self().Name, Plan: p.GetName()}, progress: progress, run: &snapshotv1.Run{User: member.User(), Content: signed.Content(p.Plan)}}
	s.never = a.neverSaved()
	s.excludes = append([]string{stagePrefix + "*"}, p.GetExcludes()...)
	err = m.Use(ctx, st.Member, access, func(ctx context.Context, r restic.Repository) error {
		if err := a.settle(ctx, p.GetName()); err != nil {
			m.Log.Warn("the command after an interrupted backup failed", "err", err)
		}
		r.Program = program
		if p.GetAfter() != "" {
			a.note(p.GetName(), func(t *snapshotv1.Attempt) { t.Owed = p.GetAfter() })
		}
		err := runCommand(ctx, "the command before the backup", p.GetBefore())
		if err == nil {
			err = s.all(ctx, r)
		}
		// The command after also runs for a backup that is cancelled, but cannot hold the node up for long.
		lasting, stop := context.WithCancel(context.WithoutCancel(ctx))
		defer stop()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(finishTime, stop) })()
		after := a.settle(lasting, p.GetName())
		if err != nil && after != nil {
			return fault.New(fault.KindOf(err), "%w; %v", err, after)
		}
		s.lacks(after)
		return err
	})
	last := &snapshotv1.FinishRequest{Token: access.GetToken()}
	s.run.Partial = strings.Join(s.lacking, "; ")
	if err == nil {
		last.Run = s.run
	}
	limit := finishTime
	if err != nil {
		limit /= 20 // the store would end the session by itself
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	_, unfinished := m.Store(st.Member).Finish(ctx, last)
	return last.GetRun(), cmp.Or(err, unfinished)
}

// settle runs the command that is owed after a backup, if one is.
func (a *Agent) settle(ctx context.Context, plan string) error {
	owed := a.all()[plan].GetOwed()
	if owed == "" {
		return nil
	}
	err := runCommand(ctx, "the command after the backup", owed)
	if ctx.Err() == nil {
		a.note(plan, func(t *snapshotv1.Attempt) { t.Owed = "" })
	}
	return err
}

// neverSaved are the state folder, with whose keys a store could pass for this machine, the stores
// on this machine, and the kernel's own files. Links in them are resolved.
func (a *Agent) neverSaved() (out []string) {
	folders := []string{a.member.Host.Machine.Files.Dir().Path()}
	for _, st := range a.member.Set().Stores {
		if st.Member == a.member.Host.Machine.ID && st.GetDir() != "" {
			folders = append(folders, st.GetDir())
		}
	}
	if runtime.GOOS == "linux" {
		folders = append(folders, "/proc", "/sys")
	}
	for _, folder := range folders {
		folder, _ = filepath.Abs(folder) // it fails only without a working directory
		resolved, _ := filepath.EvalSymlinks(folder)
		out = append(out, cmp.Or(resolved, folder))
	}
	return out
}

// saving is the files and dumps of one run.
type saving struct {
	plan  *snapshotv1.Plan
	label restic.Label
	// never are folders, and excludes restic's patterns.
	never, excludes []string
	progress        func(*snapshotv1.Progress)

	run     *snapshotv1.Run
	lacking []string
}

func (s *saving) lacks(err error) {
	if err != nil {
		s.lacking = append(s.lacking, fmt.Sprintf("%.400s", strings.ToValidUTF8(err.Error(), "?")))
	}
}

func (s *saving) report(r restic.Result) {
	s.progress(&snapshotv1.Progress{Files: s.run.GetFiles() + r.Files, Bytes: s.run.GetBytes() + r.Bytes, TotalBytes: s.run.GetBytes() + r.TotalBytes})
}

func (s *saving) add(r restic.Result, samples []*snapshotv1.Sample) {
	s.run.Snapshots = append(s.run.Snapshots, &snapshotv1.Snapshot{Id: r.Snapshot, Samples: samples})
	s.run.Files, s.run.Bytes = s.run.GetFiles()+r.Files, s.run.GetBytes()+r.Bytes
}

// all fails if nothing was saved, or the store has refused something.
func (s *saving) all(ctx context.Context, r restic.Repository) error {
	if err := s.files(ctx, r); err != nil {
		return err
	}
	for _, d := range s.plan.GetDumps() {
		var broken dumpError
		if err := s.dump(ctx, r, d); errors.As(err, &broken) {
			s.lacks(err)
		} else if err != nil {
			return err
		}
	}
	if len(s.run.GetSnapshots()) == 0 {
		return fault.New(fault.Internal, "nothing was saved: %s", strings.Join(s.lacking, "; ")).Try("warren snapshots plans, and compare the plan with the machine")
	}
	return nil
}

func (s *saving) files(ctx context.Context, r restic.Repository) error {
	var paths, present []string
	for _, path := range s.plan.GetPaths() {
		found, err := s.resolve(path)
		s.lacks(err)
		if err == nil {
			present = append(present, path)
		}
		paths = append(paths, found...)
	}
	if len(paths) == 0 {
		return nil
	}
	picked := pick(paths, s.excludes)
	result, err := r.Backup(ctx, s.label, paths, s.excludes, s.report)
	if err != nil {
		return err
	}
	if result.Complaints != "" {
		s.lacks(errors.New(result.Complaints))
	}
	if result.Files == 0 || result.Snapshot == "" {
		s.lacks(errors.New("the paths hold no file that may be saved"))
		return nil
	}
	s.add(result, unchanged(picked))
	return s.noteExcluded(ctx, r, result.Snapshot, present)
}

// noteExcluded finds the paths that an exclude has left out whole. restic applies a pattern also
// to the folders above a path, and does not mention a path that it then passes over.
func (s *saving) noteExcluded(ctx context.Context, r restic.Repository, snapshot string, paths []string) error {
	if len(s.plan.GetExcludes()) == 0 || len(paths) < 2 { // a single path shows in the count of files
		return nil
	}
	var wanted []string
	for _, path := range paths {
		wanted = append(wanted, restic.SnapshotPath(path))
	}
	saved := make([]bool, len(wanted))
	err := r.List(ctx, snapshot, wanted, func(path string, _ *snapshotv1.Entry) {
		for i := range wanted {
			saved[i] = saved[i] || path == wanted[i] || wanted[i] == "/"
		}
	})
	if err != nil {
		return err
	}
	for i, path := range paths {
		if !saved[i] {
			s.lacks(fmt.Errorf("%s was left out whole, because an exclude matches it or a folder above it", path))
		}
	}
	return nil
}

// resolve gives what restic has to be told for a path of a plan, and excludes what is never saved
// by the name that it has below that path. An empty folder is most often a disk that is not mounted.
func (s *saving) resolve(path string) ([]string, error) {
	if !filepath.IsAbs(path) {
		return nil, fmt.Errorf("%s is a path of another operating system", path)
	}
	path = filepath.Clean(path)
	target, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist", path)
	} else if err != nil {
		return nil, err
	}
	for _, never := range s.never {
		if inside, err := filepath.Rel(never, target); err == nil && filepath.IsLocal(inside) {
			return nil, fmt.Errorf("%s is in %s, which is never backed up", path, never)
		}
		if below, err := filepath.Rel(target, never); err == nil && filepath.IsLocal(below) {
			s.excludes = append(s.excludes, restic.Literal(filepath.Join(path, below)))
		}
	}
	own, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	isLink := own.Mode()&fs.ModeSymlink != 0
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		if isLink {
			return []string{path, target}, nil
		}
		return []string{path}, nil
	}
	if _, err := someEntries(path, 1); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s is empty", path)
	}
	if !isLink {
		return []string{path}, nil
	}
	// restic would save the link alone. Given what is in it, it saves a folder of the link's name.
	entries, err := someEntries(path, -1)
	var inside []string
	for _, e := range entries {
		if entry := filepath.Join(path, e.Name()); !excluded(entry, s.excludes) {
			inside = append(inside, entry)
		}
	}
	return inside, err
}

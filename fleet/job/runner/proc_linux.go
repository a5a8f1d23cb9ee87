package runner

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// adopt takes up the wrapper that an earlier node has started, and gives its spool.
func adopt(record *jobv1.LedgerProcess) (_ *process, spool *os.File, err error) {
	pid := int(record.GetPid())
	p := &process{record: record}
	if p.leader, err = os.FindProcess(pid); err != nil {
		return nil, nil, err
	}
	ours := func() error {
		if !wrapperAlive(record) {
			return os.ErrProcessDone
		}
		return nil
	}
	err = ours()
	open := func(fd, flag int) (f *os.File) {
		if err == nil {
			f, err = reopen(record, fd, flag)
		}
		return f
	}
	const reading = os.O_RDONLY | unix.O_NONBLOCK
	spool = open(6, os.O_RDWR)
	p.pipes[stdout] = open(7, reading)
	p.pipes[stderr] = open(8, reading)
	if err == nil {
		p.ending = open(9, reading)
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err = errors.Join(err, ours()); err != nil {
		_, _ = spool.Close(), p.leader.Release()
		p.close()
		return nil, nil, err
	}
	return p, spool, nil
}

// reopen opens a descriptor of the wrapper if it still is what the wrapper was given.
// The job's user can put any other file there, so it is first opened as a mere path,
// which has no effect even on a device.
func reopen(record *jobv1.LedgerProcess, fd, flag int) (*os.File, error) {
	const first = 6
	path, err := os.OpenFile(fmt.Sprintf("/proc/%d/fd/%d", record.GetPid(), fd), unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer path.Close()
	file, err := identify(path)
	if err != nil {
		return nil, err
	}
	if given := record.GetFiles(); fd-first >= len(given) || !proto.Equal(file, given[fd-first]) {
		return nil, fmt.Errorf("descriptor %d of the wrapper was replaced", fd)
	}
	return os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", path.Fd()), flag, 0)
}

func marked(pid int, mark string) bool {
	has := func(file, text string) bool {
		data, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/" + file)
		return bytes.Contains(data, []byte(text))
	}
	return mark != "" && (has("cgroup", mark) || has("environ", job.MarkVariable+"="+mark))
}

func allProcesses() (pids []int) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// readStat reads proc_pid_stat(5). It is false for a process that has ended.
func readStat(pid int) (s stat, ok bool) {
	data, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	fields := strings.Fields(string(data[bytes.LastIndexByte(data, ')')+1:]))
	if len(fields) < 20 || fields[0] == "Z" && fields[17] == "1" {
		return s, false
	}
	s.parent, _ = strconv.Atoi(fields[1])
	s.group, _ = strconv.Atoi(fields[2])
	s.session, _ = strconv.Atoi(fields[3])
	s.since, _ = strconv.ParseUint(fields[19], 10, 64)
	return s, true
}

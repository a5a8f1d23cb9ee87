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

// adoptProcess takes over a run that was started before the node restarted. Through /proc, it
// reopens the pipes and the spool (output file) that the run's wrapper shell holds as descriptors 6
// to 9.
func adoptProcess(record *jobv1.LedgerProcess) (_ *process, spool *os.File, err error) {
	pid := int(record.GetPid())
	p := &process{record: record}
	if p.leader, err = os.FindProcess(pid); err != nil {
		return nil, nil, err
	}

	checkAlive := func() error {
		if !wrapperAlive(record) {
			return os.ErrProcessDone
		}
		return nil
	}
	err = checkAlive()

	open := func(fd, flag int) (f *os.File) {
		if err == nil {
			f, err = reopenDescriptor(record, fd, flag)
		}
		return f
	}
	const readFlags = os.O_RDONLY | unix.O_NONBLOCK
	spool = open(6, os.O_RDWR)
	p.pipes[stdout] = open(7, readFlags)
	p.pipes[stderr] = open(8, readFlags)
	if err == nil {
		p.exitPipe = open(9, readFlags)
		if errors.Is(err, fs.ErrNotExist) { // the wrapper closes it when the program ends
			err = nil
		}
	}

	// Check the wrapper again, since it may have ended while its descriptors were being opened.
	if err = errors.Join(err, checkAlive()); err != nil {
		_ = spool.Close()
		_ = p.leader.Release()
		p.close()
		return nil, nil, err
	}
	return p, spool, nil
}

// reopenDescriptor opens a descriptor of the wrapper, if it is still the file that the wrapper was
// given. The job's user can put any other file there, so it is first opened with O_PATH, which has
// no side effect even on a device.
func reopenDescriptor(record *jobv1.LedgerProcess, fd, flag int) (*os.File, error) {
	const firstFD = 6
	path, err := os.OpenFile(fmt.Sprintf("/proc/%d/fd/%d", record.GetPid(), fd), unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer path.Close()

	file, err := identifyFile(path)
	if err != nil {
		return nil, err
	}
	if given := record.GetFiles(); fd-firstFD >= len(given) || !proto.Equal(file, given[fd-firstFD]) {
		return nil, fmt.Errorf("descriptor %d of the wrapper was replaced", fd)
	}
	return os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", path.Fd()), flag, 0)
}

// hasMark reports whether a process has a run's random mark in its control group or environment.
func hasMark(pid int, mark string) bool {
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

// readStat reads proc_pid_stat(5). It returns false for a process that has ended.
func readStat(pid int) (s stat, ok bool) {
	data, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	// The fields that are needed follow the command's name, which is in parentheses and may contain
	// spaces.
	fields := strings.Fields(string(data[bytes.LastIndexByte(data, ')')+1:]))
	if len(fields) < 20 || (fields[0] == "Z" && fields[17] == "1") { // a zombie without other threads
		return s, false
	}

	s.parent, _ = strconv.Atoi(fields[1])
	s.group, _ = strconv.Atoi(fields[2])
	s.session, _ = strconv.Atoi(fields[3])
	s.startTime, _ = strconv.ParseUint(fields[19], 10, 64)
	return s, true
}

package vsphere

import (
	"cmp"
	"context"
	"errors"

	"warren/programs/poller/internal/cloud"
)

// machine implements cloud.Machine.
type machine struct {
	*center
	vm object
}

func (c *center) Machine(ctx context.Context, id string) (cloud.Machine, error) {
	vm, err := c.retrieveOne(ctx, vmType, id, append(vmProperties(), "config.hardware.numCoresPerSocket", "config.hotPlugMemoryLimit", "config.hardware.device")...)
	return machine{center: c, vm: vm}, err
}

func (m machine) Instance() cloud.Instance { return describe(m.vm) }

func (m machine) Power(ctx context.Context, action string) (cloud.Task, string, error) {
	method := "PowerOnVM_Task"
	how := ""
	switch action {
	case cloud.Off:
		method = "PowerOffVM_Task"
	case cloud.Shutdown:
		_, err := m.call(ctx, "ShutdownGuest", vmType, m.vm.id, "")
		return nil, "", err
	case cloud.Reset:
		if _, err := m.call(ctx, "RebootGuest", vmType, m.vm.id, ""); cloud.CodeOf(err) != "ToolsUnavailable" {
			return nil, "The operating system has been asked to reboot.", err
		}
		method = "ResetVM_Task"
		how = "The machine has been reset, since VMware Tools do not run in it."
	}
	task, err := m.startTask(ctx, method, "")
	return task, how, err
}

// startTask calls a method of the machine that returns a task.
func (m machine) startTask(ctx context.Context, method, args string) (cloud.Task, error) {
	started, err := m.call(ctx, method, vmType, m.vm.id, args)
	if err != nil {
		return nil, err
	}
	id := started.Text("returnval")
	return func(ctx context.Context) (bool, error) {
		task, err := m.retrieveOne(ctx, "Task", id, "info")
		info := task.properties["info"]
		if info.Text("state") != "error" {
			return info.Text("state") == "success", err
		}
		return true, m.refusal(method, cmp.Or(info.One("error/fault"), &cloud.Element{}).Type, info.Text("error/localizedMessage"))
	}, nil
}

// Fits follows the rules of hot add: a running machine can only grow, and its processors only by
// whole sockets.
func (m machine) Fits(_ context.Context, want cloud.Size) (bool, error) {
	now := m.Instance().Size
	cpus := cmp.Or(want.CPUs, now.CPUs)
	memory := cmp.Or(want.Memory, now.Memory)
	switch {
	case want.Type != "":
		return false, cloud.ErrNoTypes
	case memory%4 != 0:
		return false, errors.New(product + " takes memory in multiples of 4 MiB; round --memory")
	}
	canAddCPUs := m.vm.isTrue("config.cpuHotAddEnabled") && cpus%m.coresPerSocket() == 0
	memoryLimit := cmp.Or(m.vm.number("config.hotPlugMemoryLimit"), memory)
	canAddMemory := m.vm.isTrue("config.memoryHotAddEnabled") && memory <= memoryLimit
	cpusFit := cpus == now.CPUs || (cpus > now.CPUs && canAddCPUs)
	memoryFits := memory == now.Memory || (memory > now.Memory && canAddMemory)
	return cpusFit && memoryFits, nil
}

func (m machine) coresPerSocket() int {
	return max(m.vm.number("config.hardware.numCoresPerSocket"), 1)
}

func (m machine) Resize(ctx context.Context, want cloud.Size) (cloud.Task, error) {
	now := m.Instance().Size
	spec := ""
	if want.CPUs != 0 && want.CPUs != now.CPUs {
		spec = element("numCPUs", want.CPUs)
		if want.CPUs%m.coresPerSocket() != 0 {
			spec += element("numCoresPerSocket", want.CPUs) // one socket, since licences count those
		}
	}
	if want.Memory != 0 && want.Memory != now.Memory {
		spec += element("memoryMB", want.Memory)
	}
	return m.startTask(ctx, "ReconfigVM_Task", "<spec>"+spec+"</spec>")
}

func (m machine) Tags(ctx context.Context) (map[string]string, error) {
	tags, err := m.tagsOf(ctx, []string{m.vm.id})
	return tags[m.vm.id], err
}

func (m machine) Tag(ctx context.Context, set map[string]string, remove []string) error {
	return m.tags.change(ctx, m.vm.id, set, remove)
}

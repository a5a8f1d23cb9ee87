package vsphere

import (
	"cmp"
	"context"
	"errors"

	"warren/fleet/poller/internal/cloud"
)

// machine is the cloud.Machine.
type machine struct {
	*center
	vm object
}

func (c *center) Machine(ctx context.Context, id string) (cloud.Machine, error) {
	vm, err := c.one(ctx, vmType, id, append(vmProperties(), "config.hardware.numCoresPerSocket", "config.hotPlugMemoryLimit", "config.hardware.device")...)
	return machine{center: c, vm: vm}, err
}

func (m machine) Instance() cloud.Instance { return describe(m.vm) }

func (m machine) Power(ctx context.Context, action string) (cloud.Task, string, error) {
	method, how := "PowerOnVM_Task", ""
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
		method, how = "ResetVM_Task", "The machine has been reset, since VMware Tools do not run in it."
	}
	task, err := m.start(ctx, method, "")
	return task, how, err
}

// start calls a method that returns a task.
func (m machine) start(ctx context.Context, method, args string) (cloud.Task, error) {
	started, err := m.call(ctx, method, vmType, m.vm.id, args)
	if err != nil {
		return nil, err
	}
	id := started.Text("returnval")
	return func(ctx context.Context) (bool, error) {
		task, err := m.one(ctx, "Task", id, "info")
		info := task.properties["info"]
		if info.Text("state") != "error" {
			return info.Text("state") == "success", err
		}
		return true, m.refusal(method, cmp.Or(info.One("error/fault"), &cloud.Element{}).Type, info.Text("error/localizedMessage"))
	}, nil
}

// Fits follows the rules of hot add, by which a running machine only grows, and by whole sockets.
func (m machine) Fits(_ context.Context, want cloud.Size) (bool, error) {
	now := m.Instance().Size
	cpus, memory := cmp.Or(want.CPUs, now.CPUs), cmp.Or(want.Memory, now.Memory)
	switch {
	case want.Type != "":
		return false, cloud.ErrNoTypes
	case memory%4 != 0:
		return false, errors.New(product + " takes memory in multiples of 4 MiB; round --memory")
	}
	cpusFit := cpus == now.CPUs || cpus > now.CPUs && m.vm.is("config.cpuHotAddEnabled") && cpus%m.coresPerSocket() == 0
	memoryFits := memory == now.Memory || memory > now.Memory && m.vm.is("config.memoryHotAddEnabled") && memory <= cmp.Or(m.vm.number("config.hotPlugMemoryLimit"), memory)
	return cpusFit && memoryFits, nil
}

func (m machine) coresPerSocket() int {
	return max(m.vm.number("config.hardware.numCoresPerSocket"), 1)
}

func (m machine) Resize(ctx context.Context, want cloud.Size) (cloud.Task, error) {
	now, spec := m.Instance().Size, ""
	if want.CPUs != 0 && want.CPUs != now.CPUs {
		spec = el("numCPUs", want.CPUs)
		if want.CPUs%m.coresPerSocket() != 0 {
			spec += el("numCoresPerSocket", want.CPUs) // one socket, since licences count those
		}
	}
	if want.Memory != 0 && want.Memory != now.Memory {
		spec += el("memoryMB", want.Memory)
	}
	return m.start(ctx, "ReconfigVM_Task", "<spec>"+spec+"</spec>")
}

func (m machine) Tags(ctx context.Context) (map[string]string, error) {
	tags, err := m.tagsOf(ctx, []string{m.vm.id})
	return tags[m.vm.id], err
}

func (m machine) Tag(ctx context.Context, set map[string]string, remove []string) error {
	return m.tags.change(ctx, m.vm.id, set, remove)
}

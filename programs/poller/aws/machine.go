package aws

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"warren/programs/poller/internal/cloud"
)

// machine is an EC2 instance as it has just been read. It implements cloud.Machine.
type machine struct {
	ec2 *service
	id  string
	// item is the instance's element in the response to DescribeInstances.
	item *cloud.Element
	typ  instanceType
}

func (a *region) Machine(ctx context.Context, id string) (cloud.Machine, error) {
	response, err := a.ec2.call(ctx, "DescribeInstances", url.Values{"InstanceId.1": {id}})
	if err != nil {
		return nil, err
	}

	for _, item := range response.All(instancesPath) {
		if item.Text("instanceId") == id {
			return machine{ec2: a.ec2, id: id, item: item, typ: a.typeOf(item.Text("instanceType"))}, nil
		}
	}
	return nil, errors.New("AWS no longer has this instance")
}

func (a *region) typeOf(name string) instanceType {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.types[name]
}

func (m machine) Instance() cloud.Instance {
	i := parseInstance(m.item)
	i.StopRisk = stopRisk(i, m.typ)
	return i
}

// stopRisk describes the damage that stopping an instance can do, or returns "".
func stopRisk(i cloud.Instance, t instanceType) string {
	var risks []string
	if group, has := i.Tags["aws:autoscaling:groupName"]; has {
		risks = append(risks, fmt.Sprintf("its Auto Scaling group %.40s may terminate it", group))
	}
	switch {
	case t.hasStore:
		risks = append(risks, "a stop erases its instance store")
	case !t.lacksStore && !nameRulesOutStore(i.Size.Type):
		risks = append(risks, "its type may have an instance store, which a stop erases")
	}
	return strings.Join(risks, ", and ")
}

// nameRulesOutStore reports whether the name of a type rules out an instance store. T types never
// have one. From their fourth generation on, C, M and R types have one only if their family name
// contains a "d".
func nameRulesOutStore(name string) bool {
	family, _, _ := strings.Cut(name, ".")
	// The family of a name such as m5d.large is one letter, the generation's digit and further
	// letters. A family of any other form rules nothing out.
	if len(family) < 2 || family[1] > '9' || strings.Contains(family, "d") {
		return false
	}
	return family[0] == 't' || (strings.Contains("cmr", family[:1]) && family[1] >= '4')
}

func (m machine) Power(ctx context.Context, action string) (_ cloud.Task, method string, err error) {
	apiAction := "StopInstances"
	params := url.Values{"InstanceId.1": {m.id}}
	switch action {
	case cloud.On:
		apiAction = "StartInstances"
	case cloud.Reset:
		apiAction = "RebootInstances"
		method = "AWS asks the operating system to reboot, and resets the machine if that has not happened within a few minutes."
	case cloud.Off:
		params.Set("Force", "true")
		params.Set("SkipOsShutdown", "true")
	}

	_, err = m.ec2.call(ctx, apiAction, params)
	return nil, method, err
}

// Fits rejects the types that are known not to fit, so that the instance is not stopped in vain. It
// always returns false, since no EC2 instance can be resized while it runs.
func (m machine) Fits(ctx context.Context, want cloud.Size) (bool, error) {
	switch {
	case want.Type == "":
		return false, errors.New("an EC2 instance is resized by its type; give --to, such as t3.large")
	case m.item.Text("instanceLifecycle") == "spot":
		return false, errors.New("AWS cannot change the type of a Spot instance")
	case m.item.Text("rootDeviceType") == "instance-store":
		return false, errors.New("AWS cannot stop an instance whose root volume is an instance store")
	}

	response, err := m.ec2.callWithRetry(ctx, "DescribeInstanceTypes", url.Values{"InstanceType.1": {want.Type}})
	supported := response.Texts("instanceTypeSet/item/processorInfo/supportedArchitectures/item")
	architecture := m.item.Text("architecture")
	switch {
	case cloud.CodeOf(err) == "UnauthorizedOperation":
		// the type cannot be checked, so the resize itself fails if it does not fit
	case cloud.CodeOf(err) == "InvalidInstanceType", err == nil && response.First("instanceTypeSet/item") == nil:
		return false, fmt.Errorf("the region has no instance type %.40q; check --to", want.Type)
	case err != nil:
		return false, err
	case architecture != "" && len(supported) > 0 && !slices.Contains(supported, architecture):
		return false, fmt.Errorf("the type %.40q has another processor architecture than the instance; choose another --to", want.Type)
	}
	return false, nil
}

func (m machine) Resize(ctx context.Context, want cloud.Size) (cloud.Task, error) {
	_, err := m.ec2.call(ctx, "ModifyInstanceAttribute", url.Values{"InstanceId": {m.id}, "InstanceType.Value": {want.Type}})
	return nil, err
}

func (m machine) Tags(context.Context) (map[string]string, error) { return m.Instance().Tags, nil }

func (m machine) Tag(ctx context.Context, set map[string]string, remove []string) error {
	sendTags := func(action string, keys []string) (err error) {
		params := url.Values{"ResourceId.1": {m.id}}
		for n, key := range keys {
			params.Set(fmt.Sprintf("Tag.%d.Key", n+1), key)
			if value, has := set[key]; has {
				params.Set(fmt.Sprintf("Tag.%d.Value", n+1), value)
			}
		}
		if len(keys) > 0 { // DeleteTags without a key would delete all tags
			_, err = m.ec2.call(ctx, action, params)
		}
		return err
	}

	if err := sendTags("CreateTags", slices.Sorted(maps.Keys(set))); err != nil {
		return err
	}
	return sendTags("DeleteTags", remove)
}

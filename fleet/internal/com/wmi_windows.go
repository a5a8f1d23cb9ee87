package com

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/go-ole/go-ole"
	"golang.org/x/sys/windows"
)

// These are the constants of WbemErrorEnum that become the errors fs.ErrNotExist and
// fs.ErrPermission.
const (
	notFound         = 0x80041002
	accessDenied     = 0x80041003
	invalidNamespace = 0x8004100e
	invalidClass     = 0x80041010
)

// maxInstances limits the number of instances that a query returns.
const maxInstances = 2000

// Instances returns a map from property name to value for each instance of a WMI class. A value is
// a string, a bool, an int64 or a []string; WMI returns dates and 64-bit numbers as strings.
// Properties that are null or unknown are left out.
//
// The error is fs.ErrNotExist where the machine lacks the namespace or the class,
// fs.ErrPermission where the process may not ask, and os.ErrDeadlineExceeded where
// the class's provider hangs.
func Instances(namespace, class string, properties ...string) ([]map[string]any, error) {
	all, err := WithTimeout(class, func() ([]map[string]any, error) { return queryInstances(namespace, class, properties) })
	if err != nil {
		return nil, fmt.Errorf("ask WMI for %s: %w", class, err)
	}
	return all, nil
}

func queryInstances(namespace, class string, properties []string) (all []map[string]any, err error) {
	err = Do(func() error {
		locator, err := Create("WbemScripting.SWbemLocator")
		if err != nil {
			return err
		}
		defer locator.Release()

		const useMaxWait, forwardOnlyImmediately = 0x80, 0x30
		services, err := asObject(locator.CallMethod("ConnectServer", ".", namespace, "", "", "", "", useMaxWait))
		if err != nil {
			return err
		}
		defer services.Release()

		// BitLocker's namespace accepts only encrypted calls. If encryption cannot be set, the
		// query reports the error.
		if security, err := asObject(services.GetProperty("Security_")); err == nil {
			const packetPrivacy = 6
			_, _ = security.PutProperty("AuthenticationLevel", packetPrivacy)
			security.Release()
		}

		set, err := asObject(services.CallMethod("ExecQuery", "SELECT * FROM "+class, "WQL", forwardOnlyImmediately))
		if err != nil {
			return err
		}
		defer set.Release()
		all, err = readInstances(set, properties)
		return err
	})
	if err == nil {
		return all, nil
	}

	switch Code(err) {
	case notFound, invalidNamespace, invalidClass:
		err = fs.ErrNotExist
	case accessDenied, uint32(windows.E_ACCESSDENIED):
		err = fs.ErrPermission
	default:
		if _, isOLEError := errors.AsType[*ole.OleError](err); isOLEError {
			err = toHRESULT(err)
		}
	}
	return nil, err
}

// asObject converts the result of a COM call to an object, or passes the call's error on.
func asObject(v *ole.VARIANT, err error) (*ole.IDispatch, error) {
	if err != nil {
		return nil, err
	}
	if d := v.ToIDispatch(); d != nil {
		return d, nil
	}
	return nil, errors.Join(errors.New("the answer is no object"), v.Clear())
}

// readInstances reads the properties of each instance in a query's result set. It does not use
// oleutil.ForEach, which mistakes a failed query for an empty one.
func readInstances(set *ole.IDispatch, properties []string) (all []map[string]any, err error) {
	v, err := set.GetProperty("_NewEnum")
	if err != nil {
		return nil, err
	}
	defer func() { _ = v.Clear() }()
	if v.ToIUnknown() == nil {
		return nil, errors.New("the answer is no list")
	}

	enumerator, err := v.ToIUnknown().IEnumVARIANT(ole.IID_IEnumVariant)
	if err != nil {
		return nil, err
	}
	defer enumerator.Release()

	for len(all) < maxInstances {
		item, n, err := enumerator.Next(1)
		// S_FALSE is no failure: it marks the end of the list.
		if err != nil && Code(err) != uint32(windows.S_FALSE) {
			return nil, err
		}
		if n == 0 {
			break
		}
		instance, err := asObject(&item, nil)
		if err != nil {
			return nil, err
		}

		values := map[string]any{}
		for _, name := range properties {
			// Read the property with the flags that a script would use.
			if p, err := instance.InvokeWithOptionalArgs(name, ole.DISPATCH_METHOD|ole.DISPATCH_PROPERTYGET, nil); err == nil {
				if value := goValue(p); value != nil {
					values[name] = value
				}
				_ = p.Clear()
			}
		}
		instance.Release()
		all = append(all, values)
	}
	return all, nil
}

// goValue converts v to a string, a bool, an int64 or a []string. It returns nil for any other
// type.
func goValue(v *ole.VARIANT) any {
	if v.VT == ole.VT_ARRAY|ole.VT_VARIANT {
		var texts []string
		for _, element := range v.ToArray().ToValueArray() {
			if text, ok := element.(string); ok {
				texts = append(texts, text)
			}
		}
		return texts
	}

	switch x := v.Value().(type) {
	case string, bool:
		return x
	case uint8:
		return int64(x)
	case int16:
		return int64(x)
	case int32:
		return int64(x)
	case uint32:
		return int64(x)
	}
	return nil
}

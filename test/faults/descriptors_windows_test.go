package faults

import "errors"

func limitDescriptors() error { return errors.ErrUnsupported }

//go:build !goexperiment.jsonv2

package typedjson

import "reflect"

// With GOEXPERIMENT=nojsonv2, which keeps the old reading of tags, encoding/json/v2 and its methods do not exist.

func decodesFromStream(reflect.Type) bool { return false }

func encodesToStream(reflect.Type) bool { return false }

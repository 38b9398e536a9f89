//go:build goexperiment.jsonv2

package typedjson

import (
	jsonv2 "encoding/json/v2"
	"reflect"
)

func decodesFromStream(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[jsonv2.UnmarshalerFrom]())
}

func encodesToStream(t reflect.Type) bool { return t.Implements(reflect.TypeFor[jsonv2.MarshalerTo]()) }

package vfs

import (
	"fmt"
	"math/bits"
)

// OpKind is a kind of operation, or a set of several kinds.
type OpKind uint32

// The operations of FS and File.
const (
	OpCreate OpKind = 1 << iota
	OpOpen
	OpOpenRead
	OpRemove
	OpRename
	OpMkdirAll
	OpList
	OpStat
	OpSyncDir
	OpLock
	OpFree
	OpRead
	OpWrite
	OpTruncate
	OpZeroFill
	OpSync
	OpDatasync
	OpSize
	OpClose
	opEnd

	// OpsAll contains every kind.
	OpsAll = opEnd - 1
	// OpsSync contains the operations that make something durable.
	OpsSync = OpSyncDir | OpSync | OpDatasync
	// OpsChange contains the operations that change the disk or make something durable. These are the
	// points where a crash or a disk error matters.
	OpsChange = OpCreate | OpRemove | OpRename | OpMkdirAll | OpWrite | OpTruncate | OpZeroFill | OpsSync
)

func (k OpKind) String() string {
	names := [...]string{
		"create", "open", "open-read", "remove", "rename", "mkdir", "list", "stat", "sync-dir", "lock", "free",
		"read", "write", "truncate", "zero-fill", "sync", "datasync", "size", "close",
	}
	if bits.OnesCount32(uint32(k)) != 1 || k >= opEnd {
		return fmt.Sprintf("operations %#x", uint32(k))
	}
	return names[bits.TrailingZeros32(uint32(k))]
}

// Op is one call of FS or File.
type Op struct {
	Kind OpKind
	// Name is the file or directory. For an open file, it is the name with which the file was opened.
	Name string
	// NewName is the new name in a rename.
	NewName string
	// Offset is where a read or write begins.
	Offset int64
	// Bytes is the length of a read or write, or the requested size of a truncate or zero-fill.
	Bytes int64
}

// String returns the operation as one line, with the names unchanged.
func (o Op) String() string {
	switch o.Kind {
	case OpRename:
		return fmt.Sprintf("%s %s %s", o.Kind, o.Name, o.NewName)
	case OpRead, OpWrite:
		return fmt.Sprintf("%s %s at %d, %d bytes", o.Kind, o.Name, o.Offset, o.Bytes)
	case OpTruncate, OpZeroFill:
		return fmt.Sprintf("%s %s to %d bytes", o.Kind, o.Name, o.Bytes)
	}
	return fmt.Sprintf("%s %s", o.Kind, o.Name)
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// module is one that a binary contains code of.
type module struct {
	path, version string
	sum           string // as in go.sum
	licence       string // SPDX
	platforms     []platform
}

// modules are those of all binaries, by path. Go's own library is one of them: std.
type modules []*module

// readModules finds what the binaries contain, and the licence texts that have to go with them.
// A licence that it does not know ends it: somebody has to read that one.
func (r *release) readModules(ctx context.Context, binaries []*binary) error {
	byPath := map[string]*module{}
	add := func(path, version, sum string, p platform) {
		m := byPath[path]
		if m == nil {
			m = &module{path: path, version: version, sum: sum}
			byPath[path] = m
			r.modules = append(r.modules, m)
		}
		m.platforms = append(m.platforms, p)
	}
	for _, b := range binaries {
		add("std", strings.TrimPrefix(b.info.GoVersion, "go"), "", b.platform)
		for _, d := range b.info.Deps {
			add(d.Path, d.Version, d.Sum, b.platform)
		}
	}
	slices.SortFunc(r.modules, func(a, b *module) int { return strings.Compare(a.path, b.path) })
	dirs, err := r.moduleDirs(ctx)
	if err != nil {
		return err
	}
	var notices bytes.Buffer
	fmt.Fprintln(&notices, "warren contains code of the following projects, under their licences.")
	for _, m := range r.modules {
		text, err := licenceText(dirs[m.path])
		if err != nil {
			return fmt.Errorf("%s: %w", m.path, err)
		}
		if m.licence = licenceName(text); m.licence == "" {
			return fmt.Errorf("%s %s has a licence that this program does not know: read it, and add it to licenceName if it may be distributed", m.path, m.version)
		}
		fmt.Fprintf(&notices, "\n%s\n%s %s (%s)\n\n%s\n", strings.Repeat("=", 80), m.path, m.version, m.licence, bytes.TrimSpace(text))
	}
	r.notices = notices.Bytes()
	return nil
}

// moduleDirs are the directories with the sources of all modules.
func (r *release) moduleDirs(ctx context.Context) (map[string]string, error) {
	command := func(args ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Dir = r.source
		out, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("go %s: %w", args[0], commandError(err))
		}
		return out, nil
	}
	root, err := command("env", "GOROOT")
	if err != nil {
		return nil, err
	}
	dirs := map[string]string{"std": strings.TrimSpace(string(root))}
	list, err := command("list", "-m", "-json", "all")
	if err != nil {
		return nil, err
	}
	for d := json.NewDecoder(bytes.NewReader(list)); ; {
		var m struct{ Path, Dir string }
		if err := d.Decode(&m); errors.Is(err, io.EOF) {
			return dirs, nil
		} else if err != nil {
			return nil, err
		}
		dirs[m.Path] = m.Dir
	}
}

// licenceText reads the licence of a module, and its NOTICE file, which belongs to it.
func licenceText(dir string) ([]byte, error) {
	if dir == "" {
		return nil, errors.New("its source is not there")
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var text []byte
	for _, prefix := range []string{"LICENSE", "LICENCE", "COPYING", "NOTICE"} {
		for _, e := range entries {
			if e.IsDir() || !strings.HasPrefix(strings.ToUpper(e.Name()), prefix) {
				continue
			}
			data, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if err != nil {
				return nil, err
			}
			text = append(append(text, data...), '\n')
		}
	}
	if len(text) == 0 {
		return nil, errors.New("it has no licence file")
	}
	return text, nil
}

// licenceName recognises the licences that may go into a binary of ours, by sentences that only
// they have. Otherwise it returns "".
func licenceName(text []byte) string {
	t := strings.Join(strings.Fields(string(text)), " ")
	has := func(s string) bool { return strings.Contains(t, s) }
	switch {
	case has("GNU GENERAL PUBLIC") || has("GNU AFFERO") || has("GNU LESSER"):
		return ""
	case has("Apache License Version 2.0"):
		return "Apache-2.0"
	case has("Permission is hereby granted, free of charge, to any person obtaining a copy"):
		return "MIT"
	case has("distribute this software for any purpose with or without fee is hereby granted, provided that the above copyright notice"):
		return "ISC"
	case has("Redistribution and use in source and binary forms") && (has("Neither the name") || has("may not be used to endorse") || has("may be used to endorse")):
		return "BSD-3-Clause"
	case has("Redistribution and use in source and binary forms"):
		return "BSD-2-Clause"
	}
	return ""
}

section_vet() { go vet ./...; }

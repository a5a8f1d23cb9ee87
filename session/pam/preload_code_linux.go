package pam

// These are the function that preload_linux.go gives in C, as llvm-mc assembles it. Label 1 returns,
// and label 2 is a subroutine that sets the real user ID.

// codeAMD64 keeps the address of preloadData in rbx.
const codeAMD64 = "" +
	"\x53" + // push rbx
	"\x55" + // push rbp
	"\x41\x54" + // push r12
	"\x48\x89\xfd" + // mov rbp, rdi
	"\x41\x89\xf4" + // mov r12d, esi
	"\x48\x8d\x1d\xaf\x00\x01\x00" + // lea rbx, [rip+0x100af]
	"\xbe\x04\x00\x00\x00" + // mov esi, 4 ; PAM_RHOST
	"\x48\x8d\x53\x28" + // lea rdx, [rbx+40]
	"\xff\x53\x08" + // call [rbx+8] ; pam_set_item
	"\x85\xc0" + // test eax, eax
	"\x75\x3a" + // jnz 1f
	"\x8b\x7b\x10" + // mov edi, [rbx+16]
	"\xe8\x37\x00\x00\x00" + // call 2f
	"\x48\xc7\xc7\xff\xff\xff\xff" + // mov rdi, -1 ; RTLD_NEXT
	"\x48\x8d\x73\x18" + // lea rsi, [rbx+24]
	"\xff\x13" + // call [rbx] ; dlsym
	"\x48\x89\xef" + // mov rdi, rbp
	"\x44\x89\xe6" + // mov esi, r12d
	"\xff\xd0" + // call rax ; pam_acct_mgmt
	"\x89\xc5" + // mov ebp, eax
	"\x31\xff" + // xor edi, edi
	"\xe8\x19\x00\x00\x00" + // call 2f
	"\x89\xe8" + // mov eax, ebp
	"\x85\xc0" + // test eax, eax
	"\x75\x0e" + // jnz 1f
	"\x8b\x7b\x14" + // mov edi, [rbx+20]
	"\x85\xff" + // test edi, edi
	"\x74\x07" + // jz 1f
	"\xb8\xe7\x00\x00\x00" + // mov eax, 231 ; exit_group
	"\x0f\x05" + // syscall
	"\x41\x5c" + // 1: pop r12
	"\x5d" + // pop rbp
	"\x5b" + // pop rbx
	"\xc3" + // ret
	"\x83\xce\xff" + // 2: or esi, -1
	"\x83\xca\xff" + // or edx, -1
	"\xb8\x75\x00\x00\x00" + // mov eax, 117 ; setresuid
	"\x0f\x05" + // syscall
	"\xc3" // ret

// codeARM64 keeps the address of preloadData in x19.
const codeARM64 = "" +
	"\xfd\x7b\xbd\xa9" + // stp x29, x30, [sp, #-48]!
	"\xf3\x53\x01\xa9" + // stp x19, x20, [sp, #16]
	"\xf5\x13\x00\xf9" + // str x21, [sp, #32]
	"\xf4\x03\x00\xaa" + // mov x20, x0
	"\xf5\x03\x01\x2a" + // mov w21, w1
	"\x73\x05\x08\x10" + // adr x19, #0x100ac
	"\x81\x00\x80\x52" + // mov w1, #4 ; PAM_RHOST
	"\x62\xa2\x00\x91" + // add x2, x19, #40
	"\x68\x06\x40\xf9" + // ldr x8, [x19, #8] ; pam_set_item
	"\x00\x01\x3f\xd6" + // blr x8
	"\x80\x02\x00\x35" + // cbnz w0, 1f
	"\x60\x12\x40\xb9" + // ldr w0, [x19, #16]
	"\x16\x00\x00\x94" + // bl 2f
	"\x00\x00\x80\x92" + // mov x0, #-1 ; RTLD_NEXT
	"\x61\x62\x00\x91" + // add x1, x19, #24
	"\x68\x02\x40\xf9" + // ldr x8, [x19] ; dlsym
	"\x00\x01\x3f\xd6" + // blr x8
	"\xe8\x03\x00\xaa" + // mov x8, x0 ; pam_acct_mgmt
	"\xe0\x03\x14\xaa" + // mov x0, x20
	"\xe1\x03\x15\x2a" + // mov w1, w21
	"\x00\x01\x3f\xd6" + // blr x8
	"\xf4\x03\x00\x2a" + // mov w20, w0
	"\x00\x00\x80\x52" + // mov w0, #0
	"\x0b\x00\x00\x94" + // bl 2f
	"\xe0\x03\x14\x2a" + // mov w0, w20
	"\xa0\x00\x00\x35" + // cbnz w0, 1f
	"\x60\x16\x40\xb9" + // ldr w0, [x19, #20]
	"\x60\x00\x00\x34" + // cbz w0, 1f
	"\xc8\x0b\x80\xd2" + // mov x8, #94 ; exit_group
	"\x01\x00\x00\xd4" + // svc #0
	"\xf5\x13\x40\xf9" + // 1: ldr x21, [sp, #32]
	"\xf3\x53\x41\xa9" + // ldp x19, x20, [sp, #16]
	"\xfd\x7b\xc3\xa8" + // ldp x29, x30, [sp], #48
	"\xc0\x03\x5f\xd6" + // ret
	"\x01\x00\x80\x12" + // 2: mov w1, #-1
	"\x02\x00\x80\x12" + // mov w2, #-1
	"\x68\x12\x80\xd2" + // mov x8, #147 ; setresuid
	"\x01\x00\x00\xd4" + // svc #0
	"\xc0\x03\x5f\xd6" // ret

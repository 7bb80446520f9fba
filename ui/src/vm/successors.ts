/** The pages to open once a VM's name is gone, because this tab has renamed or deleted the VM. */
export const successors = new Map<string, string>();

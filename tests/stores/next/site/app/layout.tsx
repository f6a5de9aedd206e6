import { type ReactNode, Suspense } from 'react';

export default function Layout({ children }: { children: ReactNode }) {
  return <html><body><Suspense>{children}</Suspense></body></html>;
}

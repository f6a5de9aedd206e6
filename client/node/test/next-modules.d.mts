// Types for the parts of Next.js that the adapter uses. Next.js is too large to install for the
// type check. tests/stores/next checks an application against the real types.
declare module 'next/cache' {
  export function io(): Promise<void>;
}

declare module 'next/headers' {
  export function headers(): Promise<Headers>;
  export function cookies(): Promise<{
    getAll(): { name: string; value: string }[];
    set(cookie: { name: string; value: string }): unknown;
    delete(name: string): unknown;
  }>;
}

declare module 'next/package.json' {
  export const version: string;
}

declare module 'next/server' {
  import type { cookies } from 'next/headers';

  export class NextRequest extends Request {}
  export class NextFetchEvent {}
  export class NextResponse extends Response {
    static next(): NextResponse;
    cookies: Awaited<ReturnType<typeof cookies>>;
  }
}

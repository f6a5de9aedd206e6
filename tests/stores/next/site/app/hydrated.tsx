'use client';
import { useEffect, useState } from 'react';

export function Hydrated() {
  const [text, setText] = useState('');
  useEffect(() => setText('hydrated'), []);
  return <footer>{text}</footer>;
}
